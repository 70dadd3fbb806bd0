package shoal.core.relay;

import java.time.Duration;
import java.util.LinkedHashMap;
import shoal.codec.base.Bounds;
import shoal.codec.base.NodeId;

/**
 * Decides for each datagram whether a relay passes it on. The sender pays. A datagram over the rate is dropped, which QUIC's congestion
 * control answers as it does on a full line.
 */
public final class RelayBudget {
    /**
     * Acknowledgements, heartbeats and probes are smaller. They have a reserve, so that a bulk transfer does not cut a
     * machine off.
     */
    private static final int SMALL_BYTES = 256;

    private static final double RESERVE_BYTES = 16 * 1024;
    private static final double BURST_SECONDS = 0.1;
    private static final double LEAST_BURST_BYTES = 64 * 1024;
    private static final long DAY_NANOS = Duration.ofDays(1).toNanos();

    /** Accounts outlive registrations, so that a machine gains nothing by registering again. */
    private static final int MAX_ACCOUNTS = 8192;

    private final Limits limits;
    private final Account all;
    private final LinkedHashMap<NodeId, Account> accounts = new LinkedHashMap<>();

    /** Zero stands for no limit. */
    public record Limits(
            long bytesPerSecond, long bytesPerSecondPerMachine, long bytesPerDay, long bytesPerDayPerMachine) {
        public static final Limits NONE = new Limits(0, 0, 0, 0);

        public Limits {
            Bounds.requireRange("bytes per second", bytesPerSecond, 0, Long.MAX_VALUE);
            Bounds.requireRange("bytes per second of a machine", bytesPerSecondPerMachine, 0, Long.MAX_VALUE);
            Bounds.requireRange("bytes per day", bytesPerDay, 0, Long.MAX_VALUE);
            Bounds.requireRange("bytes per day of a machine", bytesPerDayPerMachine, 0, Long.MAX_VALUE);
        }
    }

    /** A token bucket for the rate, and a count that begins anew every 24 hours. */
    public static final class Account {
        private final long rate;
        private final long perDay;
        private final double burst;
        private double tokens;
        private long filledNanos;
        private long dayNanos;
        private long today;

        private Account(long rate, long perDay, long nowNanos) {
            this.rate = rate;
            this.perDay = perDay;
            burst = Math.max(LEAST_BURST_BYTES, rate * BURST_SECONDS);
            tokens = burst;
            filledNanos = nowNanos;
            dayNanos = nowNanos;
        }

        private boolean isSpent(long nowNanos) {
            if (nowNanos - dayNanos >= DAY_NANOS) {
                dayNanos = nowNanos;
                today = 0;
            }
            return perDay != 0 && today >= perDay;
        }

        private boolean allows(int bytes, long nowNanos) {
            tokens = Math.min(burst, tokens + (nowNanos - filledNanos) * 1e-9 * rate);
            filledNanos = nowNanos;
            return !isSpent(nowNanos) && (rate == 0 || tokens - bytes >= (bytes > SMALL_BYTES ? RESERVE_BYTES : 0));
        }

        private void pay(int bytes) {
            tokens -= bytes;
            today += bytes;
        }
    }

    public RelayBudget(Limits limits, long nowNanos) {
        this.limits = limits;
        all = new Account(limits.bytesPerSecond(), limits.bytesPerDay(), nowNanos);
    }

    public Account accountOf(NodeId machine, long nowNanos) {
        Account account = accounts.get(machine);
        if (account == null) {
            account = new Account(limits.bytesPerSecondPerMachine(), limits.bytesPerDayPerMachine(), nowNanos);
        }
        accounts.putLast(machine, account);
        if (accounts.size() > MAX_ACCOUNTS) {
            accounts.pollFirstEntry();
        }
        return account;
    }

    /** Charges the bytes if both the sender's budget and the common one allow them. */
    public boolean take(Account sender, int bytes, long nowNanos) {
        if (!sender.allows(bytes, nowNanos) || !all.allows(bytes, nowNanos)) {
            return false;
        }
        sender.pay(bytes);
        all.pay(bytes);
        return true;
    }

    /** Whether nothing more is passed on for this sender today. */
    public boolean isSpent(Account sender, long nowNanos) {
        return sender.isSpent(nowNanos) || all.isSpent(nowNanos);
    }
}
