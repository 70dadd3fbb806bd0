/** When a machine gives way to its user's other programs. Start at {@code Courtesy}. See docs/operate/DEVICES.md. */
@NullMarked
package shoal.core.courtesy;

import org.jspecify.annotations.NullMarked;
