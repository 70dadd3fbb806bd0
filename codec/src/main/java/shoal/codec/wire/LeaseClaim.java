package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/**
 * A leader's claim to a node's lease.
 *
 * @param seniority the term in which it took over
 * @param settled whether it has a pipeline, and has neither started nor woken just now
 * @param dead a leader whose process it has seen end, so that its lease need not run out; or null
 */
public record LeaseClaim(
        int term, int seniority, boolean settled, @Nullable NodeId dead) {
    public LeaseClaim {
        requireRange("seniority", seniority, 1, term);
    }
}
