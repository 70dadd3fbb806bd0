/** Finds ggml's devices and tries them in a child process, before this one trusts them. Start at {@code GgmlProvider}. */
@NullMarked
package shoal.engine.gpu;

import org.jspecify.annotations.NullMarked;
