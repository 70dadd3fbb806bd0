/** Peers by id and streams of frames to them, whatever carries them. Verticles use this package and no transport. */
@NullMarked
package shoal.verticles.peer;

import org.jspecify.annotations.NullMarked;
