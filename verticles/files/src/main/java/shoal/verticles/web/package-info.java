/** Blocking HTTP downloads: trust, proxies, redirects, retries and resumption. Start at {@code HttpDownloadClient} and {@code ResumableDownload}. */
@NullMarked
package shoal.verticles.web;

import org.jspecify.annotations.NullMarked;
