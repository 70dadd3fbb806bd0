package shoal.core.audit;

import java.util.LinkedHashMap;
import java.util.random.RandomGenerator;
import shoal.codec.base.Bounds;
import shoal.codec.wire.StageEntry;

/**
 * Draws which stages are recomputed at a checkpoint. Each has the same chance every time, so a stage never knows that
 * it is safe, and one that was skipped too often is drawn for certain.
 */
public final class AuditDraw {
    private static final int MAX_STAGES = 4096;

    private final int percent;
    private final RandomGenerator random;

    /** Checkpoints since a stage's last audit. */
    private final LinkedHashMap<StageEntry, Integer> since = new LinkedHashMap<>(16, 0.75f, true);

    /** @param random must be one that no stage can foresee */
    public AuditDraw(int percent, RandomGenerator random) {
        this.percent = Bounds.requireRange("percent", percent, 0, 100);
        this.random = random;
    }

    /** Among so many checkpoints in a row, every stage is drawn at least once. */
    public static int certainWithin(int percent) {
        return Math.ceilDiv(100, percent);
    }

    /** Call it only after the stage has signed. */
    public boolean draw(StageEntry stage) {
        if (percent == 0) {
            return false;
        }
        int due = certainWithin(percent);
        int count = since.merge(stage, 1, (before, one) -> Math.min(due, before + one));
        if (since.size() > MAX_STAGES) {
            since.pollFirstEntry();
        }
        if (count < due && random.nextInt(100) >= percent) {
            return false;
        }
        since.put(stage, due); // It stays due until an audit is through, so stalling one gains nothing.
        return true;
    }

    /** An audit has confirmed the stage's claim. */
    public void confirmed(StageEntry stage) {
        since.put(stage, 0);
    }
}
