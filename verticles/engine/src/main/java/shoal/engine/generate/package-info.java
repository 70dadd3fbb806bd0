/** One process that runs a whole model: prompt in, text out. Start at {@code LocalGenerator} and {@code Perplexity}. */
@NullMarked
package shoal.engine.generate;

import org.jspecify.annotations.NullMarked;
