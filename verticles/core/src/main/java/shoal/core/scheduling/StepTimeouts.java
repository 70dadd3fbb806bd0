package shoal.core.scheduling;

import java.time.Duration;
import java.util.List;
import shoal.codec.wire.Slice;

/** How long a micro-batch may be away before its stages count as stuck. */
final class StepTimeouts {
    /** A micro-batch is overdue after this multiple of its expected time. */
    private static final int PATIENCE = 16;

    /** This margin is added to each micro-batch's deadline. */
    private static final long LEAST_PATIENCE_NANOS = Duration.ofSeconds(2).toNanos();

    /** Rows may take as long as on a link of 4 Mbit/s. A link that carries nothing is found by its heartbeats. */
    private static final long SLOWEST_LINK_NANOS_PER_BYTE = 2_000;

    /** A stage gives up on an expert within this time, and its error says more than a missed deadline. */
    private static final long EXPERT_PATIENCE_NANOS = Duration.ofSeconds(20).toNanos();

    /**
     * Times may have been measured at position 0, so a deadline allows that time again for every this many positions.
     */
    private static final double DEPTH_OF_DOUBLING = 256;

    private final PipelineCostModel cost;
    private final long stallNanos;

    StepTimeouts(PipelineCostModel cost, Duration stall) {
        this.cost = cost;
        this.stallNanos = stall.toNanos();
    }

    /** For stages that have not computed yet. @param linkBytes what one token sends over all links */
    long untriedNanos(List<Slice> slices, long linkBytes) {
        return stallNanos + SLOWEST_LINK_NANOS_PER_BYTE * tokens(slices) * linkBytes;
    }

    /**
     * @param passes the stages, and the micro-batches that are ahead of this one
     * @param pagesExperts whether a step may wait for the holders of experts
     */
    long nanos(List<Slice> slices, long linkBytes, int passes, boolean pagesExperts) {
        if (!cost.isKnown()) {
            return untriedNanos(slices, linkBytes);
        }
        int tokens = tokens(slices);
        double nanos = PATIENCE * 1000 * (cost.micros(tokens) * passes + cost.betweenMicros());
        double forDepth = Math.min(stallNanos, nanos * MicroBatch.depth(slices) / DEPTH_OF_DOUBLING);
        return LEAST_PATIENCE_NANOS
                + SLOWEST_LINK_NANOS_PER_BYTE * tokens * linkBytes
                + (long) (nanos + forDepth)
                + (pagesExperts ? EXPERT_PATIENCE_NANOS : 0);
    }

    private static int tokens(List<Slice> slices) {
        return slices.stream().mapToInt(Slice::tokenCount).sum();
    }
}
