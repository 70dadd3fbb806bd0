/** When a coordinator has sleeping machines woken. */
@NullMarked
package shoal.codec.wake;

import org.jspecify.annotations.NullMarked;
