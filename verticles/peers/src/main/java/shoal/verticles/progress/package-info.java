/** How far a long job has come. Start at {@code Progress}. */
@NullMarked
package shoal.verticles.progress;

import org.jspecify.annotations.NullMarked;
