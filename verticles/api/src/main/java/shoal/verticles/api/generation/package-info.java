/** The one request and the one stream of events onto which each vendor's API is translated. */
@NullMarked
package shoal.verticles.api.generation;

import org.jspecify.annotations.NullMarked;
