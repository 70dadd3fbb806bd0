/** Converts a Hugging Face checkpoint (config.json, a tokenizer, safetensors) to a GGUF file. It reads data only and runs no code. Start at {@code ModelConverter}. */
@NullMarked
package shoal.engine.convert;

import org.jspecify.annotations.NullMarked;
