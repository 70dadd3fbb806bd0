/** A swarm in virtual time, for tests and benchmarks. Start at {@code SwarmWorld} and {@code Crowd}. */
@NullMarked
package shoal.testkit.swarm;

import org.jspecify.annotations.NullMarked;
