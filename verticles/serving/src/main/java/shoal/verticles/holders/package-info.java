/** Serves experts to other machines, and keeps a node's share of them on its disk and in its memory. */
@NullMarked
package shoal.verticles.holders;

import org.jspecify.annotations.NullMarked;
