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
 * The tokens of a batch that one graph computes. Each sequence's tokens follow each other, but the sequences have an order of the pass's own.
 *
 * @param pieces the tokens of each sequence
 * @param wanted the tokens whose results are read, by their index in the pass, rising
 * @param statesTo the slot from which it leaves its states side by side; {@link #OWN_SLOTS} if each stays in that of its block
 */
record Pass(StageBatch batch, List<Token> tokens, List<Range> pieces, List<Integer> wanted, int statesTo) {
    /** Attention reads a multiple of so many cells. GPU kernels need that, and a graph then serves as many steps. */
    static final int CELL_STEP = 256;

    static final int OWN_SLOTS = -1;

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
            return slot(pool, sequence.block(pool, at)) * PAGE + at % PAGE;
        }

        /** The same for a part whose rows may stand for several positions. */
        int cell(CachePart part, int at) {
            return cell(part.pool(), at) / Math.min(PAGE, part.ratio());
        }

        private int slot(CachePart.Pool pool, int block) {
            return sequence.stage.blocks(pool).layout.slotOf(block);
        }

        /** The slot of the state that it reads. */
        int stateBefore() {
            var run = Objects.requireNonNull(state);
            return slot(
                    CachePart.Pool.STATES,
                    position > run.first() ? run.to() : Objects.requireNonNullElse(run.from(), Blocks.ZERO_STATE));
        }

        /** The slot of the state that its run leaves. */
        int stateAfter() {
            return slot(CachePart.Pool.STATES, Objects.requireNonNull(state).to());
        }

        boolean beginsRun() {
            return state != null && state.first() == position;
        }

        /** The first position of the first page that it may see. */
        int firstSeen(CachePart.Pool pool) {
            return pool == CachePart.Pool.WINDOW ? sequence.windowStart(position) : 0;
        }
    }

    record Range(int first, int count) {
        int end() {
            return first + count;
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

    /** The lengths of the runs among one sequence's tokens. */
    static List<Integer> runs(List<Token> piece) {
        List<Integer> runs = new ArrayList<>(1);
        for (int first = 0, end = 1; end <= piece.size(); end++) {
            if (end == piece.size() || piece.get(end).beginsRun()) {
                runs.add(end - first);
                first = end;
            }
        }
        return runs;
    }

    Pass leavingStatesAt(int slot) {
        return new Pass(batch, tokens, pieces, wanted, slot);
    }

    /** The slot of the state that a token's run leaves. */
    int stateAfter(int token) {
        return statesTo == OWN_SLOTS ? tokens.get(token).stateAfter() : statesTo + token;
    }

    List<Token> of(Range piece) {
        return tokens.subList(piece.first(), piece.end());
    }

    /** The pages that these tokens may see. */
    static BitSet pages(List<Token> tokens, CachePart.Pool pool) {
        var pages = new BitSet();
        for (int i = 0; i < tokens.size(); ) {
            Token token = tokens.get(i);
            int count = Math.min(tokens.size() - i, token.end() - token.position());
            token.sequence()
                    .blocks(pool, token.firstSeen(pool), token.position() + count)
                    .forEach(pages::set);
            i += count;
        }
        return pages;
    }

    /** The cells among which lie all that these tokens may see. They are in the order of their batch. */
    static Range span(List<Token> tokens, CachePart.Pool pool) {
        PageLayout layout = tokens.getFirst().sequence().stage.blocks(pool).layout;
        IntSummaryStatistics pages =
                pages(tokens, pool).stream().map(layout::slotOf).summaryStatistics();
        if (pages.getCount() == 0) {
            return new Range(0, CELL_STEP);
        }
        int first = pages.getMin() * PAGE / CELL_STEP * CELL_STEP;
        return new Range(first, rounded((pages.getMax() + 1) * PAGE) - first);
    }

    static int rounded(int cells) {
        return Math.ceilDiv(cells, CELL_STEP) * CELL_STEP;
    }
}
