package shoal.verticles.coordinator.prefixes;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;

class OlderNodeProbeTest {
    private static <T> T scripted(Class<T> type, InvocationHandler script) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, script));
    }

    /** Each report of the node begins another lookup, and a connection has only so many streams. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aLookupWithoutAnAnswerGivesItsStreamUp(boolean opensLate) throws InterruptedException {
        var reset = new CountDownLatch(1);
        FrameStream silent = scripted(FrameStream.class, (stream, method, _) -> {
            if (method.getName().equals("reset")) {
                reset.countDown();
            }
            return method.getReturnType() == Future.class ? Future.succeededFuture() : stream;
        });
        Promise<FrameStream> opening = Promise.promise();
        if (!opensLate) {
            opening.complete(silent);
        }
        PeerConnection peer = scripted(PeerConnection.class, (_, _, _) -> opening.future());

        var cache = OlderNodeProbe.lookUp(peer, Duration.ofMillis(1)).toCompletionStage();
        assertThrows(ExecutionException.class, cache.toCompletableFuture()::get);
        opening.tryComplete(silent);
        assertTrue(reset.await(10, TimeUnit.SECONDS));
    }
}
