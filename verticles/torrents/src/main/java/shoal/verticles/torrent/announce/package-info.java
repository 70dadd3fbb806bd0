/** Announces torrents to HTTP, HTTPS and UDP trackers. */
@NullMarked
package shoal.verticles.torrent.announce;

import org.jspecify.annotations.NullMarked;
