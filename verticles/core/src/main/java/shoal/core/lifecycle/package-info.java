/** Loading on demand: which of a swarm's models are in memory, and where a request goes. Start at {@link shoal.core.lifecycle.ModelLifecycle}. See docs/operate/MODEL-LIFECYCLE.md. */
@NullMarked
package shoal.core.lifecycle;

import org.jspecify.annotations.NullMarked;
