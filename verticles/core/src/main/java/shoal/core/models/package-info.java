/**
 * A swarm's replicated list of models, what its disks hold of them, and the shares of a model that no one disk holds. Start at {@code ModelList} and {@code Pulls}.
 *
 * <p>{@code CopyPlan} and {@code MirrorController} decide which machines keep a copy of each model's files, and when a copy may go. See docs/adr/0078.
 */
@NullMarked
package shoal.core.models;

import org.jspecify.annotations.NullMarked;
