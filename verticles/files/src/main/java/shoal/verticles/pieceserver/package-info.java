/** Serves the store's file lists, metadata and pieces, and watches the seed directories. */
@NullMarked
package shoal.verticles.pieceserver;

import org.jspecify.annotations.NullMarked;
