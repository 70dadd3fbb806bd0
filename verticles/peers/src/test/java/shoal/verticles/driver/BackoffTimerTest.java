package shoal.verticles.driver;

import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** A timer never fires early, so only the least times are asserted. */
class BackoffTimerTest {
    private final Vertx vertx = Vertx.vertx();
    private final BlockingQueue<Long> turns = new LinkedBlockingQueue<>();

    @AfterEach
    void close() {
        vertx.close().await();
    }

    private long nextTurn() throws InterruptedException {
        Long nanos = turns.poll(20, TimeUnit.SECONDS);
        assertNotNull(nanos, "no turn came");
        return nanos;
    }

    @Test
    void pausesDoubleWhileThereIsNothingToDo() throws Exception {
        new BackoffTimer(vertx, 5, 60_000, () -> !turns.add(System.nanoTime()));
        long before = nextTurn();
        for (int millis = 10; millis <= 160; millis *= 2) {
            long now = nextTurn();
            assertTrue(now - before >= millis * 1_000_000L, "a pause of " + millis + " ms");
            before = now;
        }
    }

    @Test
    void aChoreThatThrowsComesAgain() throws Exception {
        vertx.exceptionHandler(_ -> {});
        new BackoffTimer(vertx, 1, 60_000, () -> {
            turns.add(System.nanoTime());
            throw new IllegalStateException("a fault");
        });
        nextTurn();
        nextTurn();
    }

    /** Left alone, forty turns would take more than twenty minutes. */
    @Test
    void wakingBringsThePaceBack() throws Exception {
        var pulse = new BackoffTimer(vertx, 1, 60_000, () -> !turns.add(System.nanoTime()));
        for (int i = 0; i < 40; i++) {
            nextTurn();
            pulse.wake();
        }
    }
}
