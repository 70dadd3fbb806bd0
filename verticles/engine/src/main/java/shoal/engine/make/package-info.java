/** Model files made here: of random weights, and quantised from another file. Written in one pass, whole or not at all. Start at {@code RandomModel}. */
@NullMarked
package shoal.engine.make;

import org.jspecify.annotations.NullMarked;
