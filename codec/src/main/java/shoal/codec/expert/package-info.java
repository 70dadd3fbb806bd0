/** The experts of a mixture: where they lie in the file, which stay in memory, and which a prompt will need. */
@NullMarked
package shoal.codec.expert;

import org.jspecify.annotations.NullMarked;
