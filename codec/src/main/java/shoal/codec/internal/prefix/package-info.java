/** What nodes and coordinators exchange about KV caches, as far as it is not released. */
@NullMarked
package shoal.codec.internal.prefix;

import org.jspecify.annotations.NullMarked;
