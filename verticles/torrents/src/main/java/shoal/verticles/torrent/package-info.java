/** Torrent clients and tabs as peers: one swarm for each torrent, whose peers are sources of the piece fetcher and takers of the store's files. */
@NullMarked
package shoal.verticles.torrent;

import org.jspecify.annotations.NullMarked;
