package shoal.verticles.inferencestage;

import java.lang.management.ManagementFactory;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;

/**
 * Slows down a thread that saves a GPU's KV cache while answers run. On a machine with few cores, it would else take the core for
 * which the next step waits.
 */
final class ExportPace {
    /** The computing thread, two event loops, a compiler and a client then each have one. */
    private static final int ENOUGH_CORES = 6;

    /** It rests so many times as long as it has worked. */
    private static final int REST = 15;

    private static final long LONGEST_REST_NANOS = 500_000_000;

    private final LongSupplier steps;
    private long stepsBefore = -1;
    private long busyBefore;

    /** @param steps counts what the computing thread has done */
    ExportPace(LongSupplier steps) {
        this.steps = steps;
    }

    /** Call it before each part of an export, on the thread that also writes it. */
    synchronized void giveWay() {
        long busy = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime();
        if (stepsBefore >= 0
                && steps.getAsLong() != stepsBefore
                && Runtime.getRuntime().availableProcessors() < ENOUGH_CORES) {
            LockSupport.parkNanos(Math.clamp(REST * (busy - busyBefore), 0, LONGEST_REST_NANOS));
        }
        stepsBefore = steps.getAsLong();
        busyBefore = busy;
    }
}
