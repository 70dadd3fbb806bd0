/** SHA-256 of many blocks at once, BLAKE3, and the choice of their implementation. Start at {@code BlockHashers}. */
@NullMarked
package shoal.bridge.hash;

import org.jspecify.annotations.NullMarked;
