/** Decodes picture files, within bounds. */
@NullMarked
package shoal.verticles.picture;

import org.jspecify.annotations.NullMarked;
