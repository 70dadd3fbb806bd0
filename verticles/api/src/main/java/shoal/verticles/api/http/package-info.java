/** What all routes share: access control, JSON bodies, errors and keep-alive. Start at {@code RoutePermissions} and {@code ApiKeyAuthenticator}. */
@NullMarked
package shoal.verticles.api.http;

import org.jspecify.annotations.NullMarked;
