package shoal.bridge.kernel.ggml;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CachePart;

/**
 * All that a graph depends on.
 *
 * @param picks of each wanted row's highest logits; 0 for none
 * @param window null unless the pass reads and leaves its states side by side
 * @param longest for sparse attention, the positions of the longest sequence, rounded up
 * @param runs for sparse attention, the tokens that update one state or choose among one sequence's blocks
 */
record PassShape(
        int tokens,
        int wanted,
        int picks,
        boolean finalStates,
        boolean pictures,
        List<Queries> queries,
        List<Updates> updates,
        StateWindows.@Nullable Window window,
        int longest,
        List<Pass.Range> runs) {
    /** The cells that queries pass over: a span of the pool, or a list for each sequence in the order of its positions. */
    record Cells(int first, int count) {
        private static final int LISTED = -1;

        static Cells listed(int count) {
            return new Cells(LISTED, count);
        }

        static Cells of(Pass.Range span) {
            return new Cells(span.first(), span.count());
        }

        boolean isListed() {
            return first == LISTED;
        }

        private Cells kind() {
            return new Cells(Math.min(first, 0), 0);
        }
    }

    /**
     * Tokens that attend in one node.
     *
     * @param lists how many lists of cells they have, or 1 for a span
     * @param each the tokens of each list
     */
    record Queries(int first, int each, int lists, Cells pages, Cells window) {
        int tokens() {
            return each * lists;
        }

        Cells cells(CachePart.Pool pool) {
            return pool == CachePart.Pool.WINDOW ? window : pages;
        }
    }

    /**
     * Sequences whose states are updated in one node.
     *
     * @param runs the lengths after which each of them keeps a state
     */
    record Updates(int first, int sequences, List<Integer> runs) {
        int each() {
            return runs.stream().mapToInt(Integer::intValue).sum();
        }
    }

    /** Is equal for two shapes whose graphs differ only in sizes and offsets, as those of a prompt's chunks do. */
    PassShape topology() {
        List<Queries> kinds = queries.stream()
                .map(each -> new Queries(each.first, each.each, each.lists, each.pages.kind(), each.window.kind()))
                .toList();
        return new PassShape(tokens, wanted, picks, finalStates, pictures, kinds, updates, window, longest, runs);
    }
}
