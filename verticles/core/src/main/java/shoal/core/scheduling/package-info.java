/**
 * Continuous batching: which tokens go into the next micro-batch, and which sequences hold KV pages. It sees no tensor
 * values and no text. Start at {@code Scheduler}. See docs/operate/SCHEDULING.md.
 */
@NullMarked
package shoal.core.scheduling;

import org.jspecify.annotations.NullMarked;
