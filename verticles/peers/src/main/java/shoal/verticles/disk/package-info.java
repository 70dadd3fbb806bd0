/** Writes small files whole or not at all. */
@NullMarked
package shoal.verticles.disk;

import org.jspecify.annotations.NullMarked;
