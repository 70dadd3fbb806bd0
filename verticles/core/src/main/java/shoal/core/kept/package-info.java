/** Which machines hold a kept answer, and which of them writes it. Start at {@code AnswerCopy}. See docs/adr/0071. */
@NullMarked
package shoal.core.kept;

import org.jspecify.annotations.NullMarked;
