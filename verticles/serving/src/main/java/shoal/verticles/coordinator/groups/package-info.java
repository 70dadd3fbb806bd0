/** Which nodes compute a stage together, and whether their results count as exact. */
@NullMarked
package shoal.verticles.coordinator.groups;

import org.jspecify.annotations.NullMarked;
