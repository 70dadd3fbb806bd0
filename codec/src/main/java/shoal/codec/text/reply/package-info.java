/** Splits a model's reply into text, thoughts and tool calls. */
@NullMarked
package shoal.codec.text.reply;

import org.jspecify.annotations.NullMarked;
