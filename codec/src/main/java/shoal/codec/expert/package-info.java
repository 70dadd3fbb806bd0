/** The experts of a mixture: their ids, and where they lie in the file. Start at {@code ExpertRegistry}. */
@NullMarked
package shoal.codec.expert;

import org.jspecify.annotations.NullMarked;
