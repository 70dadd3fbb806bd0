/** Piece selection and upload scheduling, without bytes, hashes, disk or sockets. Start at {@code Download} and {@code UploadScheduler}. */
@NullMarked
package shoal.core.swarm;

import org.jspecify.annotations.NullMarked;
