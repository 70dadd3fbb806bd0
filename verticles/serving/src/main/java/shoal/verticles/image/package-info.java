/** Decodes image files, within bounds. */
@NullMarked
package shoal.verticles.image;

import org.jspecify.annotations.NullMarked;
