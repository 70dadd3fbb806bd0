package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.ggml.PassShape.Cells;
import shoal.bridge.kernel.ggml.PassShape.Queries;
import shoal.bridge.kernel.ggml.PassShape.Updates;

/** Groups a pass's sequences so that few nodes serve them all, none passes over much more than its own cells, and the shape seldom changes. */
final class PassShapes {
    /** Sequences up to this length attend together. Longer ones do so with those that are at most twice as long. */
    private static final int SHORT = 1_024;

    /** More tokens of one sequence are a prompt's chunk. */
    static final int STEP_TOKENS = 16;

    /** Requests that differ a little in top-k then share their graphs. */
    private static final int PICK_STEP = 16;

    private final StageProgram program;
    private final boolean hasStates;
    private final boolean hasPages;
    private final int windowSize;

    /** Whether some operation has nodes for each run, and so needs the batch's order. */
    final boolean lowersEachRun;

    PassShapes(StageProgram program) {
        this.program = program;
        CacheShape cache = program.cache();
        hasStates = cache.blockBytes(CachePart.Pool.STATES) > 0;
        hasPages = cache.blockBytes(CachePart.Pool.PAGES) > 0;
        windowSize = cache.parts().stream().mapToInt(CachePart::window).max().orElse(0);
        lowersEachRun = program.body().stream().anyMatch(any -> switch (any) {
            case CacheOp.AttendRows op -> op.blocks() != null;
            case CacheOp.Compress _, CacheOp.SelectBlocks _, CacheOp.EmbedNgrams _ -> true;
            default -> false;
        });
    }

    /** The shape of a first decode step. */
    PassShape first(boolean listsCells) {
        return first(listsCells, false);
    }

    PassShape first(boolean listsCells, boolean hasPictures) {
        Cells cells = listsCells ? Cells.listed(Pass.CELL_STEP) : new Cells(0, Pass.CELL_STEP);
        return new PassShape(
                1,
                1,
                0,
                false,
                hasPictures,
                List.of(new Queries(0, 1, 1, cells, cells)),
                hasStates ? List.of(new Updates(0, 1, List.of(1))) : List.of(),
                null,
                lowersEachRun ? Pass.CELL_STEP : 0,
                lowersEachRun ? List.of(new Pass.Range(0, 1)) : List.of());
    }

    /** Whether {@link StateWindows} may place this pass's states. */
    boolean takesOneStep(Pass pass) {
        return hasStates
                && !lowersEachRun
                && pass.pieces().size() == pass.tokens().size();
    }

    /** @param tokens consecutive ones of the batch */
    Pass order(StageBatch batch, List<Pass.Token> tokens) {
        List<List<Pass.Token>> pieces = new ArrayList<>();
        for (int first = 0; first < tokens.size(); first += pieces.getLast().size()) {
            Pass.Token token = tokens.get(first);
            pieces.add(tokens.subList(first, Math.min(tokens.size(), first + token.end() - token.position())));
        }
        if (!lowersEachRun) {
            pieces.sort(this::compare);
        }
        List<Pass.Token> ordered = new ArrayList<>(tokens.size());
        List<Pass.Range> ranges = new ArrayList<>(pieces.size());
        List<Integer> wanted = new ArrayList<>();
        for (List<Pass.Token> piece : pieces) {
            ranges.add(new Pass.Range(ordered.size(), piece.size()));
            for (Pass.Token token : piece) {
                if (isWanted(batch, token)) {
                    wanted.add(ordered.size());
                }
                ordered.add(token);
            }
        }
        return new Pass(batch, ordered, ranges, wanted, Pass.OWN_SLOTS);
    }

    boolean isWanted(StageBatch batch, Pass.Token token) {
        return !program.givesLogits() || Arrays.binarySearch(batch.logitRows(), token.row()) >= 0;
    }

    /** The order of the states comes last, so that those which lie side by side can stay where they are. */
    private int compare(List<Pass.Token> one, List<Pass.Token> other) {
        int order = Integer.compare(one.size(), other.size());
        if (order == 0 && hasStates && one.size() > 1) {
            order = Pass.runs(one).toString().compareTo(Pass.runs(other).toString());
        }
        if (order == 0) {
            order = Integer.compare(lengthClass(one), lengthClass(other));
        }
        return order == 0 && hasStates
                ? Integer.compare(one.getFirst().stateBefore(), other.getFirst().stateBefore())
                : order;
    }

    private int lengthClass(List<Pass.Token> piece) {
        return hasPages ? Integer.highestOneBit(piece.getLast().position() / SHORT) : 0;
    }

    /** @param listsCells whether the device attends to a list of cells for each sequence */
    PassShape of(Pass pass, boolean listsCells) {
        List<Pass.Range> runs = new ArrayList<>();
        int longest = 0;
        for (int i = 0; lowersEachRun && i < pass.pieces().size(); i++) {
            List<Pass.Token> piece = pass.of(pass.pieces().get(i));
            longest = Math.max(longest, Pass.rounded(piece.getLast().position() + 1));
            for (int count : Pass.runs(piece)) {
                runs.add(new Pass.Range(runs.isEmpty() ? 0 : runs.getLast().end(), count));
            }
        }
        return new PassShape(
                pass.tokens().size(),
                pass.wanted().size(),
                picks(pass),
                pass.batch().finalStates() != null,
                pass.batch().pictures() != null,
                listsCells ? listed(pass) : List.of(spanning(pass)),
                hasStates ? updates(pass) : List.of(),
                pass.statesTo() == Pass.OWN_SLOTS ? null : StateWindows.windowOf(pass),
                longest,
                runs);
    }

    private int picks(Pass pass) {
        int most = 0;
        for (int i = 0;
                program.givesLogits()
                        && !pass.wanted().isEmpty()
                        && i < pass.batch().picks().length;
                i++) {
            most = Math.max(most, pass.batch().picks()[i]);
        }
        return Math.min(program.output().width(), Math.ceilDiv(most, PICK_STEP) * PICK_STEP);
    }

    private static Queries spanning(Pass pass) {
        List<Pass.Token> tokens = pass.tokens().stream()
                .sorted(Comparator.comparingInt(Pass.Token::row))
                .toList();
        return new Queries(
                0,
                tokens.size(),
                1,
                Cells.of(Pass.span(tokens, CachePart.Pool.PAGES)),
                Cells.of(Pass.span(tokens, CachePart.Pool.WINDOW)));
    }

    private List<Queries> listed(Pass pass) {
        List<Queries> groups = new ArrayList<>();
        List<Pass.Range> pieces = pass.pieces();
        for (int first = 0, end = 1; end <= pieces.size(); end++) {
            List<Pass.Token> leader = pass.of(pieces.get(first));
            boolean isPeer = end < pieces.size() && pieces.get(end).count() == leader.size();
            if (!isPeer || lengthClass(pass.of(pieces.get(end))) != lengthClass(leader)) {
                groups.add(listed(pass, pieces.subList(first, end), isPeer));
                first = end;
            }
        }
        // Kernels read neighbouring cells faster, and a prompt's chunk gets a new graph anyway.
        if (pieces.size() == 1 && pass.tokens().size() > STEP_TOKENS) {
            Queries span = spanning(pass);
            if (span.pages().count() <= groups.getFirst().pages().count() + Pass.CELL_STEP
                    && span.window().count() <= groups.getFirst().window().count() + Pass.CELL_STEP) {
                return List.of(span);
            }
        }
        return groups;
    }

    /** @param isShorter than the next group. Its length is then rounded further, so that only the longest changes the graph often */
    private Queries listed(Pass pass, List<Pass.Range> pieces, boolean isShorter) {
        int positions = 0;
        for (Pass.Range piece : pieces) {
            positions = Math.max(positions, pass.tokens().get(piece.end() - 1).position() + 1);
        }
        int cells = Pass.rounded(isShorter ? 2 * Integer.highestOneBit(Math.max(1, positions - 1)) : positions);
        int each = pieces.getFirst().count();
        return new Queries(
                pieces.getFirst().first(),
                each,
                pieces.size(),
                Cells.listed(hasPages ? cells : Pass.CELL_STEP),
                Cells.listed(Math.min(
                        cells, Pass.rounded(windowSize == 0 ? 1 : windowSize + CacheShape.PAGE_POSITIONS + each))));
    }

    private static List<Updates> updates(Pass pass) {
        List<Updates> groups = new ArrayList<>();
        for (Pass.Range piece : pass.pieces()) {
            List<Integer> runs = Pass.runs(pass.of(piece));
            if (!groups.isEmpty() && groups.getLast().runs().equals(runs)) {
                Updates before = groups.removeLast();
                groups.add(new Updates(before.first(), before.sequences() + 1, runs));
            } else {
                groups.add(new Updates(piece.first(), 1, runs));
            }
        }
        return groups;
    }
}
