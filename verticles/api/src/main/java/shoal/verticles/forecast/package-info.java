/** Says where a model would fit in a swarm, and how fast it would be. */
@NullMarked
package shoal.verticles.forecast;

import org.jspecify.annotations.NullMarked;
