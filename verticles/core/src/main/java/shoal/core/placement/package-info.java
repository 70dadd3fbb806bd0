/**
 * Which nodes hold which layers. {@code PlacementPolicy} makes a plan with {@code PlacementPlanner}, and {@code
 * PlacementReconciler} brings the nodes to it. See docs/operate/PLACEMENT.md.
 */
@NullMarked
package shoal.core.placement;

import org.jspecify.annotations.NullMarked;
