/** The parts of the protocol that are not released. */
@NullMarked
package shoal.codec.internal.wire;

import org.jspecify.annotations.NullMarked;
