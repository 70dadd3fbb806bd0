/** A node's experts: its caches, and what it fetches from and serves to other holders. Start at {@code NodeExperts} and {@code HolderSource}. See docs/operate/PLACEMENT.md. */
@NullMarked
package shoal.verticles.experts;

import org.jspecify.annotations.NullMarked;
