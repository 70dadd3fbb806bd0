/** Tensor parallelism: which machines compute a stage together, and which share each one gets. Start at {@code GroupPlanner} and {@code Deal}. See docs/operate/PLACEMENT.md. */
@NullMarked
package shoal.codec.group;

import org.jspecify.annotations.NullMarked;
