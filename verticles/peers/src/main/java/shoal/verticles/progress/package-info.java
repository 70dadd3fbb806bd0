/** How far a long job has come. */
@NullMarked
package shoal.verticles.progress;

import org.jspecify.annotations.NullMarked;
