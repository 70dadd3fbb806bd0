package shoal.bridge.cpu;

import java.lang.management.ManagementFactory;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * How many cores a machine's computing threads may use: fewer threads compute, and below one core the last one rests in between.
 *
 * <p>A low priority would not do. Linux compares priorities only within a control group or a session, an ordinary user cannot raise
 * one again, and a starved thread would hold an answer up for good.
 */
public final class Throttle {
    /** A resting thread notices this soon that the limit is gone. */
    private static final long LOOK_NANOS = 100_000_000;

    private static final ThreadLocal<Account> ACCOUNTS = ThreadLocal.withInitial(Account::new);

    private static final ThreadLocal<Limit> LIMITS = new InheritableThreadLocal<>() {
        @Override
        protected Limit initialValue() {
            return Limit.OF_PROCESS;
        }
    };

    /** One machine's limit. Threads inherit it, since the kernels start threads of their own. */
    public static final class Limit {
        /** It holds for all threads that were given no other. */
        public static final Limit OF_PROCESS = new Limit();

        private volatile double cores = Double.POSITIVE_INFINITY;

        /** Stands for the present stretch of time with a limit; null outside of one. */
        private volatile @Nullable Object stretch;

        /** @param most cores, above 0; infinite for no limit */
        public synchronized void set(double most) {
            cores = most;
            stretch = Double.isInfinite(most) ? null : stretch == null ? new Object() : stretch;
        }

        /** Makes it hold for the calling thread, and for all that this one starts from now on. */
        public void adopt() {
            LIMITS.set(this);
        }
    }

    /** One thread's clocks after its last rest. */
    private static final class Account {
        @Nullable Object stretch;

        long busyNanos;
        long nanos;
    }

    private Throttle() {}

    /** Sets the calling thread's limit, as {@link Limit#set}. */
    public static void limit(double most) {
        LIMITS.get().set(most);
    }

    /** How many of so many threads may compute now; at least one. */
    public static int threads(int all) {
        return Math.clamp((long) LIMITS.get().cores, 1, all);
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
        Limit limit = LIMITS.get();
        Object present = limit.stretch;
        if (present == null) {
            return;
        }
        Account account = ACCOUNTS.get();
        if (limit.cores >= threads) {
            account.stretch = null;
            return;
        }
        long busy = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime() - account.busyNanos;
        if (present.equals(account.stretch)) {
            if (busy < leastBusyNanos) {
                return;
            }
            for (long left = owed(account, busy * threads, limit.cores);
                    left > 0 && limit.stretch != null && !Thread.currentThread().isInterrupted();
                    left = owed(account, busy * threads, limit.cores)) {
                LockSupport.parkNanos(Math.min(left, LOOK_NANOS));
            }
        }
        account.stretch = present;
        account.busyNanos = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime();
        account.nanos = System.nanoTime();
    }

    private static long owed(Account account, long busyNanos, double cores) {
        return (long) (busyNanos / cores) - (System.nanoTime() - account.nanos);
    }
}
