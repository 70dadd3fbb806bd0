/** When a machine gives way to its user's other programs. */
@NullMarked
package shoal.codec.courtesy;

import org.jspecify.annotations.NullMarked;
