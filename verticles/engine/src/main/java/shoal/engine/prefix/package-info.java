/** Moves what a model remembers of a prompt between sequences, prefix files and the blocks of a remote prefill. Start at {@code PrefixView} and {@code RemotePrefiller}. */
@NullMarked
package shoal.engine.prefix;

import org.jspecify.annotations.NullMarked;
