/** Ollama's API: chat, generation and the lists of models. */
@NullMarked
package shoal.verticles.api.ollama;

import org.jspecify.annotations.NullMarked;
