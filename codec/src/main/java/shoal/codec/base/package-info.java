/** Ids and bytes that all other packages speak of. Knows no protocol. Start at {@code StateMachine} and {@code ByteCursor}. */
@NullMarked
package shoal.codec.base;

import org.jspecify.annotations.NullMarked;
