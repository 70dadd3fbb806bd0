/**
 * Placement: which nodes hold which layers. {@link shoal.codec.internal.placement.PlacementPolicy} makes a plan, and
 * {@link shoal.codec.internal.placement.PlacementReconciler} brings the nodes to it. The released classes of placement lie in
 * {@link shoal.codec.pipeline}. See docs/operate/PLACEMENT.md.
 */
@NullMarked
package shoal.codec.internal.placement;

import org.jspecify.annotations.NullMarked;
