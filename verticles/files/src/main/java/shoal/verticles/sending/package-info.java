/** Sends the store's files as HTTP responses: ranges, preconditions and the upload limits. */
@NullMarked
package shoal.verticles.sending;

import org.jspecify.annotations.NullMarked;
