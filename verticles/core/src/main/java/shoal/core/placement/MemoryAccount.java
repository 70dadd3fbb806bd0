package shoal.core.placement;

import java.util.List;
import shoal.codec.base.ContextLengths;
import shoal.core.scheduling.SnapshotPlan;

/**
 * The one account of memory: what a model's stages need on a machine, and how long a context the rest holds. Forecasts, the planner,
 * nodes and GPUs all count by it, so what one of them says fits, loads.
 *
 * @param bytes what the machine has for these stages
 */
public record MemoryAccount(long bytes, List<Stage> stages) {

    /** What a machine's process takes beside layers and KV caches: the JVM, buffers of a pass, and the log of activations. */
    private static final long PROCESS_BYTES = 400_000_000;

    /** @param snapshotBytes of a recurrent state, or of one snapshot of it */
    public record Stage(long weightsBytes, long bytesPerPosition, long snapshotBytes) {
        /** The KV cache, the live state, and the snapshots that a sequence cannot run without. */
        public long sequenceBytes(int positions) {
            return bytesPerPosition * positions + SnapshotPlan.LEAST_STATES * snapshotBytes;
        }

        public long bytes(int positions) {
            return weightsBytes + sequenceBytes(positions);
        }
    }

    public MemoryAccount {
        stages = List.copyOf(stages);
    }

    /** The smallest offer that holds the process as well. A smaller one is meant for layers, which get up to half of this. */
    public static long leastWholeOffer() {
        return 2 * PROCESS_BYTES;
    }

    /** What layers and KV caches may take of the memory that a machine offers. */
    public static long usableBytes(long offeredBytes) {
        return Math.max(Math.min(offeredBytes, PROCESS_BYTES), offeredBytes - PROCESS_BYTES);
    }

    /**
     * The context that a placement should hold. It is never below the least, since nodes do not know what a coordinator's user chose.
     *
     * @param chosen by the user, or 0
     */
    public static int wantedContext(int modelsOwn, int chosen) {
        return Math.min(modelsOwn, chosen == 0 ? ContextLengths.USUAL : Math.max(chosen, ContextLengths.LEAST));
    }

    /** The context without which a model that wants so many positions does not run. */
    public static int leastContext(int wanted) {
        return Math.min(wanted, ContextLengths.LEAST);
    }

    /** The weights, and one sequence of so many positions. */
    public long neededBytes(int positions) {
        return stages.stream().mapToLong(stage -> stage.bytes(positions)).sum();
    }

    /** The longest sequence that the stages hold, at most that long; 0 if not even their weights fit. */
    public int longestContext(int most) {
        long left = bytes - neededBytes(0);
        long perPosition = stages.stream().mapToLong(Stage::bytesPerPosition).sum();
        return left < 0 ? 0 : perPosition == 0 ? most : (int) Math.min(most, left / perPosition);
    }

    /**
     * The account without what other models get. They keep what they have taken, and what is left over beyond the wanted context is
     * divided by the sizes of the models' sequences.
     *
     * @param takenBytes by their weights and one sequence each
     * @param sequenceBytes the sequences' part of that
     */
    public MemoryAccount beside(long takenBytes, long sequenceBytes, int wanted) {
        long over = Math.max(0, bytes - takenBytes - neededBytes(wanted));
        double theirs = (double) sequenceBytes / Math.max(1, sequenceBytes + sequencesBytes(wanted));
        return new MemoryAccount(bytes - takenBytes - (long) (over * theirs), stages);
    }

    /** The part of what the weights leave that one of the stages may fill with sequences. */
    public long shareOf(Stage stage, int wanted) {
        long left = bytes - stages.stream().mapToLong(Stage::weightsBytes).sum();
        return Math.round(left * ((double) stage.sequenceBytes(wanted) / Math.max(1, sequencesBytes(wanted))));
    }

    private long sequencesBytes(int positions) {
        return stages.stream()
                .mapToLong(stage -> stage.sequenceBytes(positions))
                .sum();
    }
}
