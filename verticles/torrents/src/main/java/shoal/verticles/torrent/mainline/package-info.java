/** Finds and announces torrents in the Mainline DHT. Start at {@code MainlineDiscovery}. */
@NullMarked
package shoal.verticles.torrent.mainline;

import org.jspecify.annotations.NullMarked;
