package shoal.verticles.bus;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.vertx.core.AsyncResult;
import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.junit5.VertxExtension;
import java.lang.ref.Cleaner;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import shoal.codec.wire.ErrorCode;

/** Questions that are under way when a verticle is undeployed. */
@ExtendWith(VertxExtension.class)
@Timeout(30)
final class CommandBusTest {
    private static final BusAddresses.Ask<String, String> ADDRESS = new BusAddresses.Ask<>("local.test", true);

    private final Promise<String> heard = Promise.promise();
    private final Promise<String> answer = Promise.promise();

    @Test
    void anUndeployedAskerIsNeitherCalledNorKept(Vertx vertx) throws InterruptedException {
        CommandBus bus = CommandBus.install(vertx);
        deployAnswerer(vertx, bus);
        var collected = new CountDownLatch(1);
        var called = new AtomicBoolean();
        String asker = vertx.deployVerticle(_ -> {
                    Handler<AsyncResult<String>> listener = _ -> called.set(true);
                    Cleaner.create().register(listener, collected::countDown);
                    bus.ask(ADDRESS, "question").onComplete(listener);
                    return heard.future();
                })
                .await();
        vertx.undeploy(asker).await();
        answer.complete("answer");
        for (int i = 0; i < 50 && !collected.await(200, TimeUnit.MILLISECONDS); i++) {
            System.gc();
        }
        assertEquals(0, collected.getCount());
        assertFalse(called.get());
    }

    @Test
    void anUndeployedCoordinatorFailsWhatItHasNotAnswered(Vertx vertx) {
        CommandBus bus = CommandBus.install(vertx);
        String coordinator = deployAnswerer(vertx, bus);
        Future<String> asked = bus.ask(ADDRESS, "question");
        heard.future().await();
        vertx.undeploy(coordinator).await();
        assertEquals(
                ErrorCode.NOT_READY,
                assertThrows(CommandBus.LocalFailure.class, () -> asked.await(10, TimeUnit.SECONDS))
                        .code());
    }

    private String deployAnswerer(Vertx vertx, CommandBus bus) {
        return vertx.deployVerticle(_ -> {
                    bus.answerLocally(ADDRESS, question -> {
                        heard.complete(question);
                        return answer.future();
                    });
                    return Future.succeededFuture();
                })
                .await();
    }

    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void aWaitEndsWithItsMachine() {
        Vertx ending = Vertx.vertx();
        var own = new CommandBus(ending);
        assertEquals(1, own.await(Future.succeededFuture(1)));
        ending.close().await();
        assertThrows(
                CancellationException.class, () -> own.await(Promise.promise().future()));
    }
}
