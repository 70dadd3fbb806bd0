/** The one request and the one stream of events onto which each vendor's API is translated. Start at {@code GenerationRequest} and {@code ResponseWriter}. */
@NullMarked
package shoal.verticles.api.generation;

import org.jspecify.annotations.NullMarked;
