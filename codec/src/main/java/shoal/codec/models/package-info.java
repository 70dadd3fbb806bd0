/** A swarm's replicated list of models, what its disks hold of them, and the shares of a model that no one disk holds. Start at {@code ModelList} and {@code Pulls}. */
@NullMarked
package shoal.codec.models;

import org.jspecify.annotations.NullMarked;
