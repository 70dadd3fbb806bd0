package shoal.library;

import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** Runs an action if it is not reset for some time. The JDK's HTTP client has no timeout for the gaps in a body. */
final class SilenceTimer implements AutoCloseable {
    private final Thread watcher;
    private volatile long lastNanos = System.nanoTime();

    SilenceTimer(Duration limit, Runnable action) {
        long limitNanos = TimeUnit.NANOSECONDS.convert(limit);
        watcher = Thread.ofVirtual().name("shoal-timeout").start(() -> {
            try {
                for (long left = limitNanos; left > 0; left = limitNanos - (System.nanoTime() - lastNanos)) {
                    Thread.sleep(Duration.ofNanos(left));
                }
                action.run();
            } catch (InterruptedException closed) {
                // The exchange has ended in time.
            }
        });
    }

    void reset() {
        lastNanos = System.nanoTime();
    }

    @Override
    public void close() {
        watcher.interrupt();
    }
}
