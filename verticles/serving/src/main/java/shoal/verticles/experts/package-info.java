/** A node's experts: its caches, and what it fetches from and serves to other holders. */
@NullMarked
package shoal.verticles.experts;

import org.jspecify.annotations.NullMarked;
