/** The unreleased types of {@link shoal.codec.gguf}. */
@NullMarked
package shoal.codec.internal.gguf;

import org.jspecify.annotations.NullMarked;
