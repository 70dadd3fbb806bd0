/** Runs a mixture with a bounded share of its experts in memory. */
@NullMarked
package shoal.bridge.expert;

import org.jspecify.annotations.NullMarked;
