/** TCP as a transport of the peer wire. */
@NullMarked
package shoal.verticles.torrent.tcp;

import org.jspecify.annotations.NullMarked;
