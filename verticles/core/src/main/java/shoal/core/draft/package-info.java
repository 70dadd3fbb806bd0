/** Speculative decoding: which tokens to draft, from which source, and how many to verify. Start at {@code DraftPolicy}. See docs/operate/SCHEDULING.md. */
@NullMarked
package shoal.core.draft;

import org.jspecify.annotations.NullMarked;
