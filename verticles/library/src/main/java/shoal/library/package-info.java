/** Uses a language model from Java, in this process or in a swarm. Start at {@link shoal.library.Shoal}. See docs/embed/LIBRARY.md. */
@NullMarked
package shoal.library;

import org.jspecify.annotations.NullMarked;
