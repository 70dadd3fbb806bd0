package shoal.bridge.kernel.ggml;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.IntSummaryStatistics;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.PagedSequence;
import shoal.bridge.kernel.StageBatch;

/**
 * Consecutive tokens of a batch that one graph computes.
 *
 * @param wanted the tokens whose results are read, by their index in the pass
 */
record Pass(StageBatch batch, List<Token> tokens, List<Integer> wanted) {
    /** Attention reads a multiple of so many cells. GPU kernels need that, and a graph then serves as many steps. */
    static final int CELL_STEP = 256;

    private static final int PAGE = CacheShape.PAGE_POSITIONS;

    /**
     * @param row in the batch
     * @param end the position after its slice
     * @param state null if the stage has no states
     */
    record Token(
            int row, GgmlSequence sequence, int position, int end, PagedSequence.@Nullable StateRun<Integer> state) {
        /** The row of a pool's tensors that holds a position of its sequence. */
        int cell(CachePart.Pool pool, int at) {
            return sequence.stage.blocks(pool).layout.slotOf(sequence.block(pool, at)) * PAGE + at % PAGE;
        }

        /** The same for a part whose rows may stand for several positions. */
        int cell(CachePart part, int at) {
            return cell(part.pool(), at) / Math.min(PAGE, part.ratio());
        }

        int stateBefore() {
            var run = Objects.requireNonNull(state);
            return position > run.first() ? run.to() : Objects.requireNonNullElse(run.from(), Blocks.ZERO_STATE);
        }

        int stateAfter() {
            return Objects.requireNonNull(state).to();
        }

        boolean beginsRun() {
            return state != null && state.first() == position;
        }
    }

    record Range(int first, int count) {}

    /**
     * All that a graph depends on.
     *
     * @param longest the positions of the longest sequence, rounded up
     * @param runs tokens that update one state, or that choose among one sequence's blocks
     */
    record Shape(
            int tokens, int wanted, boolean finalStates, Range pages, Range window, int longest, List<Range> runs) {
        Range cells(CachePart.Pool pool) {
            return pool == CachePart.Pool.WINDOW ? window : pages;
        }
    }

    /**
     * Takes the pages and states for a batch.
     *
     * @param inRuns whether a slice must be a run even if it updates no state
     */
    static List<Token> begin(StageBatch batch, boolean inRuns) {
        List<Token> tokens = new ArrayList<>();
        for (StageBatch.Slice slice : batch.slices()) {
            var sequence = (GgmlSequence) slice.sequence();
            var runs = new ArrayDeque<>(sequence.beginWrite(slice));
            if (inRuns && runs.isEmpty()) {
                runs.add(new PagedSequence.StateRun<>(slice.firstPosition(), sequence.length(), null, 0));
            }
            for (int position = slice.firstPosition(); position < sequence.length(); position++) {
                if (!runs.isEmpty() && runs.getFirst().end() == position) {
                    runs.removeFirst();
                }
                tokens.add(new Token(tokens.size(), sequence, position, sequence.length(), runs.peekFirst()));
            }
        }
        return tokens;
    }

    Shape shape() {
        List<Range> runs = new ArrayList<>();
        for (int first = 0, end = 1; end <= tokens.size(); end++) {
            if (end == tokens.size() || tokens.get(end).beginsRun()) {
                runs.add(new Range(first, end - first));
                first = end;
            }
        }
        int longest = tokens.stream()
                .mapToInt(token -> (token.position() / CELL_STEP + 1) * CELL_STEP)
                .max()
                .orElseThrow();
        return new Shape(
                tokens.size(),
                wanted.size(),
                batch.finalStates() != null,
                cells(tokens, CachePart.Pool.PAGES),
                cells(tokens, CachePart.Pool.WINDOW),
                longest,
                runs);
    }

    /** The pages that these tokens may see. */
    static BitSet pages(List<Token> tokens, CachePart.Pool pool) {
        var pages = new BitSet();
        for (int i = 0; i < tokens.size(); ) {
            Token token = tokens.get(i);
            int count = Math.min(tokens.size() - i, token.end() - token.position());
            int first = pool == CachePart.Pool.WINDOW ? token.sequence().windowStart(token.position()) : 0;
            token.sequence().blocks(pool, first, token.position() + count).forEach(pages::set);
            i += count;
        }
        return pages;
    }

    /** The cells among which lie all that these tokens may see. */
    static Range cells(List<Token> tokens, CachePart.Pool pool) {
        PageLayout layout = tokens.getFirst().sequence().stage.blocks(pool).layout;
        IntSummaryStatistics pages =
                pages(tokens, pool).stream().map(layout::slotOf).summaryStatistics();
        if (pages.getCount() == 0) {
            return new Range(0, CELL_STEP);
        }
        int first = pages.getMin() * PAGE / CELL_STEP * CELL_STEP;
        return new Range(first, Math.ceilDiv((pages.getMax() + 1) * PAGE, CELL_STEP) * CELL_STEP - first);
    }
}
