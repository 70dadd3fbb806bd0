/**
 * Tensor parallelism: which machines compute a stage together, and which share each one gets. Start at {@code
 * GroupPlanner}. See docs/operate/PLACEMENT.md.
 */
@NullMarked
package shoal.core.group;

import org.jspecify.annotations.NullMarked;
