/** Downloads files into the store, from any source that has them. */
@NullMarked
package shoal.verticles.piecefetcher;

import org.jspecify.annotations.NullMarked;
