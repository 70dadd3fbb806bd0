/**
 * Which experts of a mixture stay in memory, and which a prompt will need. Start at {@code ExpertLru} and {@code
 * Gatekeeper}.
 */
@NullMarked
package shoal.core.expert;

import org.jspecify.annotations.NullMarked;
