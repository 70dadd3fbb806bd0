/** Types that Shoal's own modules share. This package and those below it are not released, and may change in any version. Start at {@code Internal}. */
@NullMarked
package shoal.codec.internal;

import org.jspecify.annotations.NullMarked;
