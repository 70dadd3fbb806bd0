/** Loading on demand: which of a swarm's models are in memory, and where a request goes. Start at {@link shoal.codec.residency.Residency}. See docs/operate/MODEL-LIFECYCLE.md. */
@NullMarked
package shoal.codec.residency;

import org.jspecify.annotations.NullMarked;
