/** A machine's battery, keeping it awake while it works, and giving way to its user's programs. */
@NullMarked
package shoal.verticles.power;

import org.jspecify.annotations.NullMarked;
