/** TCP as a transport of the peer wire. Start at {@code TcpTransport} and {@code Hangup}. */
@NullMarked
package shoal.verticles.torrent.tcp;

import org.jspecify.annotations.NullMarked;
