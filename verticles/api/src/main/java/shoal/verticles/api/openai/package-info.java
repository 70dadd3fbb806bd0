/** OpenAI's API: completions, chat completions, responses and models. */
@NullMarked
package shoal.verticles.api.openai;

import org.jspecify.annotations.NullMarked;
