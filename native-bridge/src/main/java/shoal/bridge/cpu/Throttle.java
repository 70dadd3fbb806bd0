package shoal.bridge.cpu;

import java.lang.management.ManagementFactory;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * How many cores this process's computing threads may use: fewer threads compute, and below one core the last one rests in between.
 *
 * <p>A low priority would not do. Linux compares priorities only within a control group or a session, an ordinary user cannot raise
 * one again, and a starved thread would hold an answer up for good.
 */
public final class Throttle {
    /** A resting thread notices this soon that the limit is gone. */
    private static final long LOOK_NANOS = 100_000_000;

    private static final ThreadLocal<Account> ACCOUNTS = ThreadLocal.withInitial(Account::new);

    private static volatile double cores = Double.POSITIVE_INFINITY;
    /** Stands for the present stretch of time with a limit; null outside of one. */
    private static volatile @Nullable Object stretch;

    /** One thread's clocks after its last rest. */
    private static final class Account {
        @Nullable Object stretch;

        long busyNanos;
        long nanos;
    }

    private Throttle() {}

    /** @param most above 0; infinite for no limit */
    public static synchronized void limit(double most) {
        cores = most;
        stretch = Double.isInfinite(most) ? null : stretch == null ? new Object() : stretch;
    }

    /** How many of so many threads may compute now; at least one. */
    public static int threads(int all) {
        return Math.clamp((long) cores, 1, all);
    }

    /**
     * Lets the calling thread rest until its processor time since its last rest is within the limit. A thread that waits for a GPU has
     * little of that.
     *
     * @param leastBusyNanos it does not rest before it has computed so long
     */
    public static void rest(long leastBusyNanos) {
        rest(leastBusyNanos, 1);
    }

    /** As {@link #rest}, for one of so many threads that all go on working, and share the limit. */
    public static void restAmong(int threads) {
        rest(0, threads);
    }

    private static void rest(long leastBusyNanos, int threads) {
        Object present = stretch;
        if (present == null) {
            return;
        }
        Account account = ACCOUNTS.get();
        if (cores >= threads) {
            account.stretch = null;
            return;
        }
        long busy = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime() - account.busyNanos;
        if (present.equals(account.stretch)) {
            if (busy < leastBusyNanos) {
                return;
            }
            for (long left = owed(account, busy * threads);
                    left > 0 && stretch != null && !Thread.currentThread().isInterrupted();
                    left = owed(account, busy * threads)) {
                LockSupport.parkNanos(Math.min(left, LOOK_NANOS));
            }
        }
        account.stretch = present;
        account.busyNanos = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime();
        account.nanos = System.nanoTime();
    }

    private static long owed(Account account, long busyNanos) {
        return (long) (busyNanos / cores) - (System.nanoTime() - account.nanos);
    }
}
