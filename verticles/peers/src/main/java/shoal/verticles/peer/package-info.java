/** Peers by id and streams of frames to them, whatever carries them. Verticles use this package and no transport. Start at {@code PeerNetwork}. */
@NullMarked
package shoal.verticles.peer;

import org.jspecify.annotations.NullMarked;
