/** What the members of a tensor-parallel group tell each other, and their shares of each matrix. Start at {@code RowShares}. */
@NullMarked
package shoal.codec.group;

import org.jspecify.annotations.NullMarked;
