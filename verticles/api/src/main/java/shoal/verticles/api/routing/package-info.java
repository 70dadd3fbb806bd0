/** Finds the coordinator that serves a model, and forwards requests to it. */
@NullMarked
package shoal.verticles.api.routing;

import org.jspecify.annotations.NullMarked;
