/** Decodes image files, within bounds. Start at {@code ImageFile}. */
@NullMarked
package shoal.verticles.image;

import org.jspecify.annotations.NullMarked;
