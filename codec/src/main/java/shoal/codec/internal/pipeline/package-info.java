/** The decisions about scheduling that are not released. */
@NullMarked
package shoal.codec.internal.pipeline;

import org.jspecify.annotations.NullMarked;
