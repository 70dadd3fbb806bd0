package shoal.bridge.kernel.ggml;

import java.util.BitSet;
import java.util.HashSet;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Keeps the recurrent states of a decode step side by side. A graph then reads and writes them where they lie, which saves two copies of
 * each, and is the form that ggml's fused kernels expect. A step that must keep the states before it writes into a second window, and
 * the next one back into the first.
 */
final class StateWindows {
    private static final int FIRST = Blocks.ZERO_STATE + 1;

    /** The slots of the first sequence's state before a step and after it. */
    record Window(int from, int to) {}

    interface Copier {
        /** The pool has grown to the target's slot first. */
        void copy(int fromSlot, int toSlot);
    }

    private final Blocks blocks;
    private Set<GgmlSequence> before = Set.of();

    StateWindows(Blocks blocks) {
        this.blocks = blocks;
    }

    /** Where the states of a pass with one token for each sequence lie, if that is a window; else null. */
    static @Nullable Window windowOf(Pass pass) {
        int count = pass.tokens().size();
        int from = pass.tokens().getFirst().stateBefore();
        boolean isInPlace = true;
        for (int i = 0; i < count; i++) {
            Pass.Token token = pass.tokens().get(i);
            if (token.stateBefore() != from + i || (from != FIRST && from != FIRST + count)) {
                return null;
            }
            isInPlace &= token.stateBefore() == token.stateAfter();
        }
        return new Window(from, isInPlace ? from : from == FIRST ? FIRST + count : FIRST);
    }

    /**
     * Returns the pass with a window for its states, out of which others have moved. Micro-batches that take turns would drive each other
     * out in each step, so only a pass that repeats the last one's sequences moves any.
     */
    Pass place(Pass pass, Copier copier) {
        int count = pass.tokens().size();
        Window window = windowOf(pass);
        int to = window == null ? FIRST : window.to();
        Set<GgmlSequence> sequences = new HashSet<>();
        var written = new BitSet();
        for (Pass.Token token : pass.tokens()) {
            sequences.add(token.sequence());
            written.set(token.stateAfter());
        }
        boolean repeats = before.containsAll(sequences);
        before = sequences;
        PageLayout layout = blocks.layout;
        int free = Math.max(to, window == null ? 0 : window.from()) + count;
        for (int slot = to; slot < to + count; slot++) {
            if (!written.get(slot) && blocks.isTaken(layout.pageIn(slot))) {
                if (!repeats) {
                    return pass;
                }
                while (blocks.isTaken(layout.pageIn(free))) {
                    free++;
                }
                layout.cover(free + 1);
                copier.copy(slot, free);
                layout.swapped(new PageLayout.Swap(slot, free));
            }
        }
        layout.cover(to + count);
        return pass.leavingStatesAt(to);
    }

    /** Notes where a pass leaves its states, once its inputs are written. */
    void follow(Pass pass) {
        for (int i = 0; pass.statesTo() != Pass.OWN_SLOTS && i < pass.tokens().size(); i++) {
            int block = Objects.requireNonNull(pass.tokens().get(i).state()).to();
            blocks.layout.cover(block + 1);
            blocks.layout.swapped(new PageLayout.Swap(pass.statesTo() + i, blocks.layout.slotOf(block)));
        }
    }
}
