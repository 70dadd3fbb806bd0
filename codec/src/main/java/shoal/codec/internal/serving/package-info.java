/** The decisions about requests that are not released. */
@NullMarked
package shoal.codec.internal.serving;

import org.jspecify.annotations.NullMarked;
