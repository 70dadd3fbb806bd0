/** Kept prefixes and remote prefill: the file's header, the messages, and the choices (docs/internals/FORMATS.md). Start at {@code PrefixChoice}. */
@NullMarked
package shoal.core.prefix;

import org.jspecify.annotations.NullMarked;
