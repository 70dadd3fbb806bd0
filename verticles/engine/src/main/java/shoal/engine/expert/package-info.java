/** Runs a mixture with a bounded share of its experts in memory. Start at {@code ExpertCache} and {@code PagedModel}. */
@NullMarked
package shoal.engine.expert;

import org.jspecify.annotations.NullMarked;
