/** The chat page at {@code /}, and the feed of events that it draws the swarm from. */
@NullMarked
package shoal.verticles.api.page;

import org.jspecify.annotations.NullMarked;
