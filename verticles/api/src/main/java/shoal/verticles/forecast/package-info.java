/** Says where a model would fit in a swarm, and how fast it would be. Start at {@code PlacementForecast} and {@code SwarmCapacity}. */
@NullMarked
package shoal.verticles.forecast;

import org.jspecify.annotations.NullMarked;
