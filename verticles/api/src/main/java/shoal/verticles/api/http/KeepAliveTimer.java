package shoal.verticles.api.http;

import io.vertx.core.Vertx;
import java.time.Duration;

/** Runs an action after each interval of silence, because clients and proxies drop idle connections. One event loop. */
public final class KeepAliveTimer {
    public static final Duration INTERVAL = Duration.ofSeconds(10);

    private final Vertx vertx;
    private final Duration interval;
    private final Runnable action;
    private long lastWrite = System.nanoTime();
    private long timer;

    public KeepAliveTimer(Vertx vertx, Duration interval, Runnable action) {
        this.vertx = vertx;
        this.interval = interval;
        this.action = action;
        timer = vertx.setTimer(interval.toMillis(), _ -> check());
    }

    public void wrote() {
        lastWrite = System.nanoTime();
    }

    public void stop() {
        vertx.cancelTimer(timer);
    }

    private void check() {
        long leftMillis = interval.minusNanos(System.nanoTime() - lastWrite).toMillis();
        timer = vertx.setTimer(leftMillis > 0 ? leftMillis : interval.toMillis(), _ -> check());
        if (leftMillis <= 0) {
            action.run();
        }
    }
}
