/** Notices a GPU that a machine does not use, and installs ggml for it. Start at {@code GpuState} and {@code GgmlInstaller}. */
@NullMarked
package shoal.verticles.gpu;

import org.jspecify.annotations.NullMarked;
