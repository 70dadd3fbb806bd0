package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Predicate;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageProgram;

/** Cuts batches into passes, so that buffers stay small and no product exceeds {@link Backend#launchFlops}. */
final class Passes {
    static final int USUAL_TOKENS = 512;
    static final int MOST_TOKENS = 4096;
    static final int MOST_LOGIT_ROWS = 64;
    static final long MASK_VALUES_A_TOKEN = 16_384;

    /** Each adds nodes to every recurrent layer. */
    static final int MOST_RUNS = 16;

    private final StageProgram program;
    private final double launchFlops;
    private long largestMatrix = 1;
    private final boolean isSparse;

    /** @param launchFlops the most work of one operation */
    Passes(StageProgram program, double launchFlops) {
        this.program = program;
        this.launchFlops = launchFlops;
        isSparse =
                program.body().stream().anyMatch(op -> op instanceof CacheOp.AttendRows rows && rows.blocks() != null);
        for (Op op : program.body()) {
            switch (op) {
                case Op.MatMul product -> multiplies(product.weights(), 1, 1);
                case Op.Experts experts -> multiplies(experts.up().weights(), experts.used(), experts.experts());
                case ProductOp.Mixture experts -> multiplies(experts.up(), experts.used(), experts.experts());
                default -> {}
            }
        }
    }

    /** Whether its attention chooses among each sequence's blocks. */
    boolean isSparse() {
        return isSparse;
    }

    private void multiplies(PreparedWeights matrix, int used, int of) {
        largestMatrix = Math.max(largestMatrix, (long) matrix.rows() / of * used * matrix.columns());
    }

    /** @param seesNext whether a token attends to the one after it, which must then be in its pass */
    List<Pass> of(StageBatch batch, List<Pass.Token> tokens, Predicate<Pass.Token> seesNext, int mostTokens) {
        long cells = Math.max(
                Pass.cells(tokens, CachePart.Pool.PAGES).count(),
                Pass.cells(tokens, CachePart.Pool.WINDOW).count());
        long byTime = (long) (launchFlops / (2 * largestMatrix));
        // The plan has room for a usual pass's mask at any depth, but not for the scores that sparse attention gives
        // each cell.
        long byMemory = Math.max(isSparse ? 1 : USUAL_TOKENS, mostTokens * MASK_VALUES_A_TOKEN / cells);
        int most = Integer.highestOneBit(Math.clamp(Math.min(byTime, byMemory), 1, mostTokens));
        List<Pass> passes = new ArrayList<>();
        List<Integer> wanted = new ArrayList<>();
        int first = 0;
        int runs = 0;
        for (Pass.Token token : tokens) {
            if (!program.givesLogits() || Arrays.binarySearch(batch.logitRows(), token.row()) >= 0) {
                wanted.add(token.row() - first);
            }
            runs += token.beginsRun() ? 1 : 0;
            int end = token.row() + 1;
            boolean full = end - first >= most
                    || runs >= MOST_RUNS
                    || (program.givesLogits() && wanted.size() >= MOST_LOGIT_ROWS);
            if (end == tokens.size() || (full && (token.position() + 1 == token.end() || !seesNext.test(token)))) {
                passes.add(new Pass(batch, tokens.subList(first, end), List.copyOf(wanted)));
                wanted.clear();
                first = end;
                runs = 0;
            }
        }
        return passes;
    }
}
