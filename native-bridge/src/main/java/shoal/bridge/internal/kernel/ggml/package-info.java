/** The GPUs that ggml could use, and how a system installs it. */
@NullMarked
package shoal.bridge.internal.kernel.ggml;

import org.jspecify.annotations.NullMarked;
