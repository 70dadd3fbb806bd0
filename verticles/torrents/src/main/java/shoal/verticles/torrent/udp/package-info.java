/** A UDP socket on a verticle's context, which the DHT and uTP can share. */
@NullMarked
package shoal.verticles.torrent.udp;

import org.jspecify.annotations.NullMarked;
