/** Announces torrents to HTTP, HTTPS and UDP trackers. Start at {@code TrackerDiscovery}. */
@NullMarked
package shoal.verticles.torrent.announce;

import org.jspecify.annotations.NullMarked;
