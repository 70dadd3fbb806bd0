package shoal.core.placement;

import java.time.Duration;

/** Decides how long a new swarm generates tokens for its JIT compilers, if no request comes. */
public final class WarmUpBudget {
    /** A smaller model has given a whole cold answer before a warm-up would be over. */
    private static final long LEAST_MODEL_BYTES = 64_000_000;

    /** Beside a token that takes so long, the milliseconds of cold code don't show. */
    private static final long SLOW_TOKEN_NANOS = 150_000_000;

    /** The first tokens are slow on any swarm, so the pace is judged after so long. */
    private static final long GRACE_NANOS = 1_500_000_000;

    private static final int ENOUGH_TOKENS = 1024;

    private final long begunNanos;
    private final long mostNanos;
    private int tokens;

    public WarmUpBudget(long modelBytes, Duration most, long nowNanos) {
        begunNanos = nowNanos;
        mostNanos = modelBytes < LEAST_MODEL_BYTES ? 0 : most.toNanos();
    }

    /** Counts a token that has passed all stages. */
    public void count() {
        tokens++;
    }

    public boolean isSpent(long nowNanos) {
        long passed = nowNanos - begunNanos;
        return passed >= mostNanos
                || tokens >= ENOUGH_TOKENS
                || passed > Math.max(GRACE_NANOS, tokens * SLOW_TOKEN_NANOS);
    }
}
