/** Points a coding agent at the swarm for one run, and keeps it from every other provider. */
@NullMarked
package shoal.verticles.agents;

import org.jspecify.annotations.NullMarked;
