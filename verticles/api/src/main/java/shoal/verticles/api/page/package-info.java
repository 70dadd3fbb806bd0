/** The chat page at {@code /}, and the feed of events that it draws the swarm from. Start at {@code SwarmFeed} and {@code CopyRoutes}. See docs/embed/PAGE-ROUTES.md. */
@NullMarked
package shoal.verticles.api.page;

import org.jspecify.annotations.NullMarked;
