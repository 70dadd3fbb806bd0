/** Answers BitTorrent's Message Stream Encryption, with which most clients begin a connection. It only obfuscates, and proves nothing. */
@NullMarked
package shoal.verticles.torrent.mse;

import org.jspecify.annotations.NullMarked;
