package shoal.verticles.cli.files;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.stream.Stream;
import shoal.codec.base.ByteRange;

/**
 * Chooses the pieces that a fetch takes first: those that a computation waits for, and then the others in the order of
 * their use.
 */
final class WishList {
    /** A download remembers no more wishes than these. */
    static final int MAX_RUNS = 64;

    /** The pieces from {@code first} up to, but without, {@code end}. */
    record Run(int first, int end) {
        boolean isIn(BitSet held) {
            return held.nextClearBit(first) >= end;
        }
    }

    private final int pieceLength;
    private final List<Run> order;

    WishList(int pieceLength, List<ByteRange> order) {
        this.pieceLength = pieceLength;
        this.order = runs(order);
    }

    /** The pieces of the ranges, in their order; a range that goes on where the one before ends joins its run. */
    List<Run> runs(List<ByteRange> ranges) {
        var runs = new ArrayList<Run>();
        for (ByteRange range : ranges) {
            if (range.size() == 0) {
                continue;
            }
            int first = (int) (range.offset() / pieceLength);
            int end = (int) Math.ceilDiv(range.end(), pieceLength);
            if (!runs.isEmpty()
                    && runs.getLast().first() <= first
                    && first <= runs.getLast().end()) {
                Run before = runs.removeLast();
                runs.add(new Run(before.first(), Math.max(end, before.end())));
            } else {
                runs.add(new Run(first, end));
            }
        }
        return runs;
    }

    /** The most urgent runs that still lack pieces, the most urgent one first. */
    List<Run> next(List<Run> awaited, BitSet held) {
        return Stream.concat(awaited.stream(), order.stream())
                .filter(run -> !run.isIn(held))
                .distinct()
                .limit(MAX_RUNS)
                .toList();
    }
}
