package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.IntConsumer;
import shoal.bridge.kernel.PagedSequence;
import shoal.bridge.kernel.StageBatch;

/** Maps each row of a running batch to its sequence and position. */
final class BatchRows {
    /** A slice, the row of its first token, and the state blocks that it writes. */
    record Placed(StageBatch.Slice slice, int firstRow, List<PagedSequence.StateRun<HostPages.Page>> runs) {
        int row(int position) {
            return firstRow + position - slice.firstPosition();
        }

        int end() {
            return slice.firstPosition() + slice.tokenCount();
        }
    }

    private final List<Placed> slices = new ArrayList<>();
    private Placed[] owners;
    private int[] positions;

    /** Makes room in the batch's sequences. */
    BatchRows(StageBatch batch) {
        owners = new Placed[batch.tokenCount()];
        positions = new int[owners.length];
        int row = 0;
        for (StageBatch.Slice slice : batch.slices()) {
            var placed = new Placed(slice, row, ((HostSequence) slice.sequence()).beginWrite(slice));
            slices.add(placed);
            for (int i = 0; i < slice.tokenCount(); i++) {
                owners[row] = placed;
                positions[row++] = slice.firstPosition() + i;
            }
        }
    }

    int count() {
        return positions.length;
    }

    int position(int row) {
        return positions[row];
    }

    Placed owner(int row) {
        return owners[row];
    }

    HostSequence sequence(int row) {
        return (HostSequence) owners[row].slice().sequence();
    }

    List<Placed> slices() {
        return slices;
    }

    /** Visits all rows. One thread takes those of a page, in their order: they share cache lines, and an int8 page's first key is its anchor. */
    void forEachByPages(ComputePool pool, long workPerRow, IntConsumer action) {
        pool.ranges(count(), pool.pieces(workPerRow * count()), (from, to) -> {
            for (int row = nextPage(from), end = nextPage(to); row < end; row++) {
                action.accept(row);
            }
        });
    }

    /** The first row from this one on that begins a page or a sequence. */
    private int nextPage(int row) {
        while (row > 0
                && row < count()
                && position(row) % HostSequence.PAGE_POSITIONS != 0
                && sequence(row) == sequence(row - 1)) {
            row++;
        }
        return row;
    }

    /** Drops all other rows. No operation may write the cache afterwards. */
    void keep(int[] rows) {
        owners = Arrays.stream(rows).mapToObj(this::owner).toArray(Placed[]::new);
        positions = Arrays.stream(rows).map(this::position).toArray();
    }

    /** Lets the sequences free what only this batch needed. */
    void release() {
        slices.forEach(placed -> ((HostSequence) placed.slice().sequence()).endWrite());
    }
}
