/** Runs stages on a device of an installed ggml, each batch as one graph (docs/adr/0059). Start at {@code Lowering} and {@code GgmlStage}. */
@NullMarked
package shoal.bridge.kernel.ggml;

import org.jspecify.annotations.NullMarked;
