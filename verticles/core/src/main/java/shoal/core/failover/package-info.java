/**
 * What survives a death: the failure detector, the election of a coordinator, its journal, and a stage's replay log.
 * Start at {@code Liveness}.
 */
@NullMarked
package shoal.core.failover;

import org.jspecify.annotations.NullMarked;
