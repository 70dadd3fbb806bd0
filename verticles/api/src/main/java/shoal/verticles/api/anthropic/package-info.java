/** Anthropic's Messages API. */
@NullMarked
package shoal.verticles.api.anthropic;

import org.jspecify.annotations.NullMarked;
