/** Kept prefixes on a node's disk and between nodes, and both ends of a remote prefill (docs/internals/FORMATS.md). */
@NullMarked
package shoal.verticles.prefix;

import org.jspecify.annotations.NullMarked;
