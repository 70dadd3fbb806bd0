/** Reaches torrent clients by uTP, and takes those that come by it. */
@NullMarked
package shoal.verticles.torrent.utp;

import org.jspecify.annotations.NullMarked;
