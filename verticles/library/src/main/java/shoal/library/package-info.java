/** Uses a language model from Java, in this process or in a swarm. Start at {@link shoal.library.Shoal}. */
@NullMarked
package shoal.library;

import org.jspecify.annotations.NullMarked;
