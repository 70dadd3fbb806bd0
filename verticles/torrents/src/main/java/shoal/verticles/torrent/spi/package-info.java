/**
 * What the torrent verticle asks of a transport and of a way to find peers, and what it lends them. Every call and every callback happens on that
 * verticle's context. Start at {@code ByteStream} and {@code Discovery}.
 */
@NullMarked
package shoal.verticles.torrent.spi;

import org.jspecify.annotations.NullMarked;
