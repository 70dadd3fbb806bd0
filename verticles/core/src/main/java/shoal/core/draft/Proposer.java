package shoal.core.draft;

import org.jspecify.annotations.Nullable;

/** A draft source that is cheap enough to be asked for every token. */
@FunctionalInterface
public interface Proposer {
    Proposer NONE = (_, _) -> null;

    /** Returns what may follow the first {@code size} tokens, or null. */
    @Nullable Proposal propose(int[] text, int size);
}
