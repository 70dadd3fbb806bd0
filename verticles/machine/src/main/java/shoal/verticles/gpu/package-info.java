/** Notices a GPU that a machine does not use, and installs ggml for it. */
@NullMarked
package shoal.verticles.gpu;

import org.jspecify.annotations.NullMarked;
