package shoal.codec.group;

/**
 * The time that a tensor-parallel group has saved over its leader alone, less what it has lost. A group in debt is suspended until
 * the leader has computed for fifty times that long. Only work repays it: by the clock, each question of a user who asks now and
 * then would pay for a new trial.
 */
final class TensorParallelSavings {
    /** The share of the leader's time that trying a slower group may cost. */
    private static final double TRIAL_SHARE = 0.02;

    /** A gain of long ago must not cover a lasting loss. This is a multiple of the allowance. */
    private static final int MOST_SAVED = 32;

    private final double allowance;
    private double nanos;
    private boolean suspended;

    /** @param allowance the debt that noise may cause, in batches of the leader alone */
    TensorParallelSavings(double allowance) {
        this.allowance = allowance;
    }

    /** Books a batch of the group, and tells whether the debt is now beyond the allowance. */
    boolean isOverdrawnBy(double tookNanos, double aloneNanos) {
        double gain = aloneNanos - tookNanos;
        nanos += Math.min(gain, Math.max(0, MOST_SAVED * allowance * aloneNanos - nanos));
        return gain < 0 && nanos < -allowance * aloneNanos;
    }

    /** The group was found slower. Its earlier gains pay for no further trials, since they may have been over a leader that was busy. */
    void lost(boolean overdrawn) {
        nanos = Math.min(0, nanos);
        suspended = overdrawn;
    }

    boolean isSuspended() {
        return suspended;
    }

    /** The leader has computed alone for so long. */
    void repay(long aloneNanos) {
        if (nanos < 0) {
            nanos = Math.min(0, nanos + TRIAL_SHARE * aloneNanos);
        }
        suspended &= nanos < 0;
    }

    /** The debt says nothing of the group as it is now. */
    void forgive() {
        nanos = Math.max(0, nanos);
        suspended = false;
    }
}
