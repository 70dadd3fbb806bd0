package shoal.verticles.power;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.io.Closeable;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.driver.BackoffTimer;

/** Keeps the system awake while the machine computes or fetches pieces. A pull holds a {@link SleepLock} of its own. */
public final class AwakeVerticle extends VerticleBase {
    /** No system sleeps sooner than a minute after its last use. */
    private static final long PACE_MILLIS = 2000;

    private static final long REST_MILLIS = 30_000;

    private final CommandBus bus;
    private final BooleanSupplier computes;
    private final Callable<Closeable> lock;
    private @Nullable Future<Closeable> held;
    private boolean hasFetched;

    /** @param computes whether it has computed within the last seconds; it must not block */
    public AwakeVerticle(CommandBus bus, BooleanSupplier computes, Callable<Closeable> lock) {
        this.bus = bus;
        this.computes = computes;
        this.lock = lock;
    }

    @Override
    public Future<?> start() {
        var pulse = new BackoffTimer(vertx, PACE_MILLIS, REST_MILLIS, this::follow);
        bus.listen(BusAddresses.BUSY, _ -> pulse.wake());
        bus.listen(BusAddresses.PIECES_VERIFIED, _ -> {
            if (!hasFetched) {
                hasFetched = true;
                pulse.wake();
            }
        });
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        release();
        return Future.succeededFuture();
    }

    private boolean follow() {
        boolean works = hasFetched || computes.getAsBoolean();
        hasFetched = false;
        if (!works) {
            release();
        } else if (held == null) {
            held = vertx.executeBlocking(lock, false);
        }
        return works;
    }

    private void release() {
        if (held != null) {
            held.onSuccess(taken -> vertx.executeBlocking(
                    () -> {
                        taken.close();
                        return true;
                    },
                    false));
            held = null;
        }
    }
}
