/** What narrower activations and KV caches cost in perplexity and divergence. Start at {@code PrecisionCommand}. */
@NullMarked
package shoal.bench.precision;

import org.jspecify.annotations.NullMarked;
