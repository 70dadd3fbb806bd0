/** The requests that are open in a swarm, which its owner can list and cancel. Start at {@code InFlightRequests} and {@code RequestAdminRoutes}. */
@NullMarked
package shoal.verticles.api.requests;

import org.jspecify.annotations.NullMarked;
