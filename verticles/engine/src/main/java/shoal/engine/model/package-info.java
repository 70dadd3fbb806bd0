/** A slice of a model that runs: mapped bytes in, activations or logits out. Start at {@code Stage} and {@code ModelLayout}. See docs/embed/TOOLS.md. */
@NullMarked
package shoal.engine.model;

import org.jspecify.annotations.NullMarked;
