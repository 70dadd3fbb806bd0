/**
 * Layer placement, failover and scheduling. The package sees no tensor values and no text. For scheduling, start at {@code Scheduler}.
 *
 * <p>Placement says which nodes hold which layers. {@code PlacementPolicy} makes a plan with {@code PlacementPlanner}, and
 * {@code PlacementReconciler} brings the nodes to it. See docs/operate/PLACEMENT.md.
 */
@NullMarked
package shoal.codec.pipeline;

import org.jspecify.annotations.NullMarked;
