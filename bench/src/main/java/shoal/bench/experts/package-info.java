/** Models larger than memory, kept prefixes, remote prefill and audits, measured in one run. Start at {@code ExpertsCommand} and {@code SeedsCommand}. */
@NullMarked
package shoal.bench.experts;

import org.jspecify.annotations.NullMarked;
