/** What all routes share: access control, JSON bodies, errors and keep-alive. */
@NullMarked
package shoal.verticles.api.http;

import org.jspecify.annotations.NullMarked;
