/** How many cores of this machine are worth a computing thread. Start at {@code Cores} and {@code SystemUse}. */
@NullMarked
package shoal.bridge.cpu;

import org.jspecify.annotations.NullMarked;
