/** Checks the pieces in use against their hashes, in the background. */
@NullMarked
package shoal.verticles.scrub;

import org.jspecify.annotations.NullMarked;
