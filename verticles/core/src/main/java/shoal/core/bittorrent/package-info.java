/** The peer wire of BitTorrent and its extensions, as torrent clients and WebTorrent speak it. Start at {@code PeerMessage} and {@code FileSpan}. */
@NullMarked
package shoal.core.bittorrent;

import org.jspecify.annotations.NullMarked;
