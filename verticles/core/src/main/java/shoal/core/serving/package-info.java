/** A request's life, a coordinator's leadership, and the answer that a client's machine owns, as state machines. It sees no text. Start at {@code Engine}. */
@NullMarked
package shoal.core.serving;

import org.jspecify.annotations.NullMarked;
