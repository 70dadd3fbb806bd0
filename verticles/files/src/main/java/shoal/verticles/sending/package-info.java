/** Sends the store's files as HTTP responses: ranges, preconditions and the upload limits. Start at {@code FileResponses}. */
@NullMarked
package shoal.verticles.sending;

import org.jspecify.annotations.NullMarked;
