/** Kept prefixes and remote prefill: the file's header, the messages, and the choices (docs/operate/KEPT-PREFIXES.md). */
@NullMarked
package shoal.codec.prefix;

import org.jspecify.annotations.NullMarked;
