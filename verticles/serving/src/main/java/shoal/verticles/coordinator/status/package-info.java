/** What a coordinator tells of its swarm, and the proof that all stages take part. */
@NullMarked
package shoal.verticles.coordinator.status;

import org.jspecify.annotations.NullMarked;
