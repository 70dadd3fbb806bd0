/** The routes of llama.cpp's server that tell of a model's tokenizer and limits. */
@NullMarked
package shoal.verticles.api.llamacpp;

import org.jspecify.annotations.NullMarked;
