/** Simulations that are too large for each test run. Start at {@code SwarmCommand}. */
@NullMarked
package shoal.bench.scale;

import org.jspecify.annotations.NullMarked;
