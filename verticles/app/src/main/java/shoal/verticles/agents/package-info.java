/** Points a coding agent at the swarm for one run, and keeps it from every other provider. Start at {@code CodingAgent}. See docs/use/CLIENTS.md. */
@NullMarked
package shoal.verticles.agents;

import org.jspecify.annotations.NullMarked;
