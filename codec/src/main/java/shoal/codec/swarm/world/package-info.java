/** A swarm in virtual time, for tests and benchmarks. Start at {@code SwarmWorld} and {@code Crowd}. */
@NullMarked
package shoal.codec.swarm.world;

import org.jspecify.annotations.NullMarked;
