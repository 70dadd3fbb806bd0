/** When a coordinator has sleeping machines woken. Start at {@code Waking}. */
@NullMarked
package shoal.core.wake;

import org.jspecify.annotations.NullMarked;
