/** The routes for embeddings and reranking, in the forms of OpenAI, Ollama and Cohere. */
@NullMarked
package shoal.verticles.api.embeddings;

import org.jspecify.annotations.NullMarked;
