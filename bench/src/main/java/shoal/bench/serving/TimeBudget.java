package shoal.bench.serving;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;

/** Deals a run's time out to its steps by their weights. What a step leaves goes to the later ones. */
final class TimeBudget {
    private final LongSupplier clock;
    private final long endNanos;
    private int weightLeft;

    TimeBudget(Duration whole, int weight, LongSupplier clock) {
        this.clock = clock;
        endNanos = clock.getAsLong() + whole.toNanos();
        weightLeft = weight;
    }

    /** The time of the next step. */
    Duration take(int weight) {
        long share = Math.max(0, endNanos - clock.getAsLong()) / Math.max(weight, weightLeft) * weight;
        weightLeft -= weight;
        return Duration.ofNanos(share);
    }

    /**
     * Runs the next step, and interrupts it when its time is over. It runs on a virtual thread, whose sockets an interrupt closes.
     *
     * @throws IOException if it has failed or was interrupted; it has ended in either case
     */
    <T> T run(int weight, Callable<T> step) throws IOException, InterruptedException {
        Duration time = take(weight);
        var task = new FutureTask<>(step);
        Thread thread = Thread.startVirtualThread(task);
        try {
            return task.get(time.toNanos(), TimeUnit.NANOSECONDS);
        } catch (TimeoutException late) {
            throw new IOException("no end within its " + time.toSeconds() + " s", late);
        } catch (ExecutionException failed) {
            Throwable cause = failed;
            while (cause instanceof ExecutionException && cause.getCause() instanceof Throwable inner) {
                cause = inner;
            }
            throw new IOException(cause instanceof IOException ? cause.getMessage() : cause.toString(), failed);
        } finally {
            thread.interrupt();
            thread.join();
        }
    }
}
