/** The parts of membership that are not released. */
@NullMarked
package shoal.codec.internal.member;

import org.jspecify.annotations.NullMarked;
