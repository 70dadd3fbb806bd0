package shoal.verticles.driver;

import io.vertx.core.Context;
import io.vertx.core.Vertx;
import java.util.function.BooleanSupplier;

/**
 * A periodic timer on the context that is current when it is made: it fires at its pace while there is something to do, and ever
 * less often after that, so that a machine at rest seldom wakes. What is likely to bring work calls {@link #wake}.
 */
public final class BackoffTimer {
    private final Vertx vertx;
    private final Context context;
    private final long paceMillis;
    private final long restMillis;
    private final BooleanSupplier chore;
    private long pauseMillis;
    private long timer;
    private boolean stopped;

    /**
     * @param restMillis the longest pause
     * @param chore returns whether there was something to do
     */
    public BackoffTimer(Vertx vertx, long paceMillis, long restMillis, BooleanSupplier chore) {
        this.vertx = vertx;
        this.paceMillis = paceMillis;
        this.restMillis = restMillis;
        this.chore = chore;
        context = vertx.getOrCreateContext();
        pause(paceMillis);
    }

    /** The next turn comes within the pace. Any thread may call it. */
    public void wake() {
        context.runOnContext(_ -> {
            if (pauseMillis > paceMillis && vertx.cancelTimer(timer)) {
                pause(paceMillis);
            }
        });
    }

    /** On its context. */
    public void stop() {
        stopped = true;
        vertx.cancelTimer(timer);
    }

    private void pause(long millis) {
        pauseMillis = millis;
        if (!stopped) {
            timer = vertx.setTimer(millis, _ -> turn());
        }
    }

    private void turn() {
        boolean isBusy = true;
        try {
            isBusy = chore.getAsBoolean();
        } finally {
            pause(isBusy ? paceMillis : Math.min(restMillis, 2 * pauseMillis));
        }
    }
}
