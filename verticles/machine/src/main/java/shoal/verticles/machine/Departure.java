package shoal.verticles.machine;

import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** Holds the end of a process that leaves its swarm until the user's command has had its answer. */
final class Departure {
    private static final Duration BOUND = Duration.ofSeconds(10);

    private final CountDownLatch answered = new CountDownLatch(1);
    private volatile boolean begun;

    void begin() {
        begun = true;
    }

    void answered() {
        answered.countDown();
    }

    /** Returns whether the user asked to leave. */
    boolean await() throws InterruptedException {
        if (begun) {
            answered.await(BOUND.toMillis(), TimeUnit.MILLISECONDS);
        }
        return begun;
    }
}
