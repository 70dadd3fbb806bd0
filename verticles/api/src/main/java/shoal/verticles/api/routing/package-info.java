/** Finds the coordinator that serves a model, and forwards requests to it. Start at {@code ModelRouter}. */
@NullMarked
package shoal.verticles.api.routing;

import org.jspecify.annotations.NullMarked;
