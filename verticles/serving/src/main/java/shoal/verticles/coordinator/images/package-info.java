/** Turns the images of a conversation into vectors, here or at a node. */
@NullMarked
package shoal.verticles.coordinator.images;

import org.jspecify.annotations.NullMarked;
