/** Reaches torrent clients by uTP, and takes those that come by it. Start at {@code UtpEndpoint}. */
@NullMarked
package shoal.verticles.torrent.utp;

import org.jspecify.annotations.NullMarked;
