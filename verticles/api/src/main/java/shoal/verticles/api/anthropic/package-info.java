/** Anthropic's Messages API. Start at {@code AnthropicRoutes}. */
@NullMarked
package shoal.verticles.api.anthropic;

import org.jspecify.annotations.NullMarked;
