/** Blocking HTTP downloads: trust, proxies, redirects, retries and resumption. */
@NullMarked
package shoal.verticles.web;

import org.jspecify.annotations.NullMarked;
