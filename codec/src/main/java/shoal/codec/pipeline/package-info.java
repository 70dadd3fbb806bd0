/** Layer placement, failover and scheduling. The package sees no tensor values and no text. Start at {@code Scheduler} and {@code PlacementPlanner}. */
@NullMarked
package shoal.codec.pipeline;

import org.jspecify.annotations.NullMarked;
