/** What narrower activations and KV caches cost in perplexity and divergence. */
@NullMarked
package shoal.bench.precision;

import org.jspecify.annotations.NullMarked;
