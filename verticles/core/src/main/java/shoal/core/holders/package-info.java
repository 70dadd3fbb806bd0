/** Experts on other machines: their Merkle proofs, their holders, and the choice of a source. Start at {@code RangeProof} and {@code HolderTable}. */
@NullMarked
package shoal.core.holders;

import org.jspecify.annotations.NullMarked;
