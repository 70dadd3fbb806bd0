/** The basic values that are not released. */
@NullMarked
package shoal.codec.internal.base;

import org.jspecify.annotations.NullMarked;
