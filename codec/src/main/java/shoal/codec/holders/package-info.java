/** Experts on other machines: their Merkle proofs, their holders, and the choice of a source. */
@NullMarked
package shoal.codec.holders;

import org.jspecify.annotations.NullMarked;
