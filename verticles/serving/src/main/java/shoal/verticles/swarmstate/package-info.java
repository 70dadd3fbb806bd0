/** Keeps the picture of the swarm, by the reports of machines and by polling the coordinators that make none. Start at {@code ClusterStateVerticle}. */
@NullMarked
package shoal.verticles.swarmstate;

import org.jspecify.annotations.NullMarked;
