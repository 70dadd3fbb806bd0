/**
 * Files on disk: verified ones, partial ones that survive a crash, and new ones written whole or not at all. All calls block. Start at
 * {@code ModelFileStore} and {@code PieceVerifier}.
 */
@NullMarked
package shoal.verticles.store;

import org.jspecify.annotations.NullMarked;
