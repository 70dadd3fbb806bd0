/** Tensor parallelism: how the members of a group divide a program, and what they exchange. Start at {@code GroupSchedule}. */
@NullMarked
package shoal.bridge.kernel.group;

import org.jspecify.annotations.NullMarked;
