/** Reads, writes, splits and joins GGUF: which tensors and metadata a file holds, and which bytes go where. Start at {@code GgufReader} and {@code SplitPlanner}. */
@NullMarked
package shoal.codec.gguf;

import org.jspecify.annotations.NullMarked;
