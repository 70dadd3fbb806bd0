/** Piece selection and upload scheduling, without bytes, hashes, disk or sockets. */
@NullMarked
package shoal.codec.swarm;

import org.jspecify.annotations.NullMarked;
