/** Turns a model's name into a GGUF file: local folders, the Hugging Face hub, its cache, and cached conversions. Start at {@code ModelResolver}. */
@NullMarked
package shoal.verticles.hub;

import org.jspecify.annotations.NullMarked;
