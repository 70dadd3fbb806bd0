/** Finds and announces torrents in the Mainline DHT. */
@NullMarked
package shoal.verticles.torrent.mainline;

import org.jspecify.annotations.NullMarked;
