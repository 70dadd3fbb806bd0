/** Tensor parallelism: which machines compute a stage together, and which share each one gets. */
@NullMarked
package shoal.codec.group;

import org.jspecify.annotations.NullMarked;
