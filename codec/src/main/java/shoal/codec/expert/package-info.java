/** The experts of a mixture: where they lie in the file, which stay in memory, and which a prompt will need. Start at {@code ExpertRegistry} and {@code ExpertLru}. */
@NullMarked
package shoal.codec.expert;

import org.jspecify.annotations.NullMarked;
