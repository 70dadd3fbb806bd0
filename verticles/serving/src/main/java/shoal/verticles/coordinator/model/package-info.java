/** The coordinator's model: finding it, its tokenizer and layout, and what a node needs to compute it. */
@NullMarked
package shoal.verticles.coordinator.model;

import org.jspecify.annotations.NullMarked;
