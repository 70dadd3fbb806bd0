/** Writes small files whole or not at all. Start at {@code AtomicFile} and {@code FileOwnership}. */
@NullMarked
package shoal.verticles.disk;

import org.jspecify.annotations.NullMarked;
