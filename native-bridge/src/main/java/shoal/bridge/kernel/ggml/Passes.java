package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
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

    /** Each run, or each group of sequences that are alike, adds nodes to every layer. */
    static final int MOST_RUNS = 32;

    private final StageProgram program;
    private final double launchFlops;
    private long largestMatrix = 1;
    private final boolean isSparse;
    private final PassShapes shapes;

    /** @param launchFlops the most work of one operation */
    Passes(StageProgram program, double launchFlops) {
        this.program = program;
        this.launchFlops = launchFlops;
        shapes = new PassShapes(program);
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

    /**
     * @param seesNext whether a token attends to the one after it, which must then be in its pass
     * @param listsCells as {@link PassShapes#of}
     */
    List<Pass> of(
            StageBatch batch,
            List<Pass.Token> tokens,
            Predicate<Pass.Token> seesNext,
            int mostTokens,
            boolean listsCells) {
        long cells = 1;
        for (StageBatch.Slice slice : batch.slices()) {
            cells = Math.max(cells, Pass.rounded(slice.firstPosition() + slice.tokenCount()));
        }
        if (!listsCells) {
            cells = Math.max(
                    Pass.span(tokens, CachePart.Pool.PAGES).count(),
                    Pass.span(tokens, CachePart.Pool.WINDOW).count());
        }
        long byTime = (long) (launchFlops / (2 * largestMatrix));
        // The plan has room for a usual pass's mask at any depth, but not for the scores that sparse attention gives
        // each cell.
        long byMemory = Math.max(isSparse ? 1 : USUAL_TOKENS, mostTokens * MASK_VALUES_A_TOKEN / cells);
        int most = Integer.highestOneBit(Math.clamp(Math.min(byTime, byMemory), 1, mostTokens));
        List<Pass> passes = new ArrayList<>();
        Set<List<Integer>> kinds = new HashSet<>();
        int first = 0;
        int firstOfPiece = 0;
        int wanted = 0;
        int runs = 0;
        for (Pass.Token token : tokens) {
            int end = token.row() + 1;
            boolean endsSlice = token.position() + 1 == token.end();
            wanted += shapes.isWanted(batch, token) ? 1 : 0;
            if (shapes.lowersEachRun) {
                runs += token.beginsRun() ? 2 : 0; // Its nodes are many.
            } else if (endsSlice && (listsCells || token.state() != null)) {
                List<Integer> kind = Pass.runs(tokens.subList(firstOfPiece, end));
                runs += kinds.add(kind) ? kind.size() : 0;
            }
            firstOfPiece = endsSlice ? end : firstOfPiece;
            boolean full =
                    end - first >= most || runs >= MOST_RUNS || (program.givesLogits() && wanted >= MOST_LOGIT_ROWS);
            if (end == tokens.size() || (full && (endsSlice || !seesNext.test(token)))) {
                passes.add(shapes.order(batch, tokens.subList(first, end)));
                kinds.clear();
                first = end;
                firstOfPiece = end;
                wanted = 0;
                runs = 0;
            }
        }
        return passes;
    }
}
