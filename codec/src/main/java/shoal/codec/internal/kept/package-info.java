/** Which machines hold a kept answer, and which of them writes it. */
@NullMarked
package shoal.codec.internal.kept;

import org.jspecify.annotations.NullMarked;
