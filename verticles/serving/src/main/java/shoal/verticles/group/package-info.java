/** A node's part in tensor parallelism: it leads groups for its own stages, and helps with those of others. */
@NullMarked
package shoal.verticles.group;

import org.jspecify.annotations.NullMarked;
