package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.TopLogits;

/** What leaves the device after one pass. It is fetched behind the graph, and put into the batch's order once the device is done. */
final class PassResults {
    interface Fetcher {
        void fetch(Tensor from, long offset, MemorySegment to);
    }

    private final Pass pass;
    private final boolean areLogits;
    private final long rowBytes;
    private final int picked;

    /** For each wanted token, its place among the batch's wanted rows. */
    final int[] places;

    /** Null unless a row was picked from, and may be asked for whole. */
    final @Nullable Tensor pickedFrom;

    private final MemorySegment rows;
    private final MemorySegment logits;
    private final MemorySegment ids;
    private final MemorySegment probabilities;
    private final MemorySegment finalStates;
    private MemorySegment left;

    PassResults(Pass pass, boolean areLogits, Lowering.Results results, PinnedMemory memory, Fetcher fetcher) {
        this.pass = pass;
        this.areLogits = areLogits;
        places = new int[pass.wanted().size()];
        int wholeRows = 0;
        for (int i = 0; i < places.length; i++) {
            int row = pass.tokens().get(pass.wanted().get(i)).row();
            places[i] = areLogits ? Arrays.binarySearch(pass.batch().logitRows(), row) : row;
            wholeRows += picks(i) == 0 ? 1 : 0;
        }
        Tensor output = results.output();
        Lowering.Picks picks = results.picks();
        rowBytes = output == null ? 0 : output.bytes() / places.length;
        picked = picks == null ? 0 : (int) picks.ids().size(0);
        pickedFrom = picks == null ? null : output;
        left = memory.take(wholeRows * rowBytes
                + 3L * Float.BYTES * picked * places.length
                + (results.finalStates() instanceof Tensor states ? states.bytes() : 0));
        rows = next(wholeRows * rowBytes);
        for (int first = 0, at = 0, end = 0; output != null && end <= places.length; end++) {
            if (end == places.length || picks(end) > 0) {
                if (end > first) {
                    fetcher.fetch(output, first * rowBytes, rows.asSlice(at * rowBytes, (end - first) * rowBytes));
                }
                at += end - first;
                first = end + 1;
            }
        }
        logits = fetch(picks == null ? null : picks.logits(), fetcher);
        ids = fetch(picks == null ? null : picks.ids(), fetcher);
        probabilities = fetch(picks == null ? null : picks.probabilities(), fetcher);
        finalStates = fetch(results.finalStates(), fetcher);
    }

    private MemorySegment next(long bytes) {
        MemorySegment part = left.asSlice(0, bytes);
        left = left.asSlice(bytes);
        return part;
    }

    private MemorySegment fetch(@Nullable Tensor tensor, Fetcher fetcher) {
        if (tensor == null) {
            return MemorySegment.NULL;
        }
        MemorySegment to = next(tensor.bytes());
        fetcher.fetch(tensor, 0, to);
        return to;
    }

    private int picks(int wanted) {
        return areLogits ? pass.batch().picks()[places[wanted]] : 0;
    }

    /**
     * Fills the batch's output, and returns whether all is finite.
     *
     * @param offsets where each wanted row of the batch begins there
     */
    boolean collect(long[] offsets) {
        StageBatch batch = pass.batch();
        long whole = 0;
        for (int i = 0; i < places.length; i++) {
            if (picks(i) == 0) {
                MemorySegment.copy(rows, whole, batch.output(), offsets[places[i]], rowBytes);
                whole += rowBytes;
            } else {
                highest(i).write(batch.output().asSlice(offsets[places[i]]));
            }
        }
        long stateBytes = finalStates.byteSize() / pass.tokens().size();
        for (int i = 0; stateBytes > 0 && i < pass.tokens().size(); i++) {
            long to = pass.tokens().get(i).row() * stateBytes;
            MemorySegment.copy(
                    finalStates, i * stateBytes, Objects.requireNonNull(batch.finalStates()), to, stateBytes);
        }
        // One infinite value in a row makes all logits NaN, but in a later stage it would be too late for wider sums.
        return isFinite(logits, Math.max(1, picked) * (long) Float.BYTES)
                && isFinite(rows, areLogits ? rowBytes : Float.BYTES);
    }

    /** ggml picks them in any order. */
    private TopLogits highest(int wanted) {
        long at = (long) Float.BYTES * picked * wanted;
        int[] bits = new int[picked];
        int[] tokens = new int[picked];
        MemorySegment.copy(logits, ValueLayout.JAVA_INT, at, bits, 0, picked);
        MemorySegment.copy(ids, ValueLayout.JAVA_INT, at, tokens, 0, picked);
        long[] order = new long[picked];
        for (int i = 0; i < picked; i++) {
            order[i] = (long) ~(bits[i] ^ (bits[i] >> 31 >>> 1)) << Integer.SIZE | i;
        }
        Arrays.sort(order);
        var top = new TopLogits(sum(at), new float[picks(wanted)], new int[picks(wanted)]);
        for (int i = 0; i < top.ids().length; i++) {
            top.logits()[i] = Float.intBitsToFloat(bits[(int) order[i]]);
            top.ids()[i] = tokens[(int) order[i]];
        }
        return top;
    }

    /** The likeliest token's probability is one over it. */
    private float sum(long at) {
        if (probabilities.byteSize() == 0) {
            return Float.NaN;
        }
        float highest = 0;
        for (float each : probabilities.asSlice(at, (long) Float.BYTES * picked).toArray(ValueLayout.JAVA_FLOAT)) {
            highest = Math.max(highest, each);
        }
        return 1 / highest;
    }

    static boolean isFinite(MemorySegment values, long stride) {
        for (long at = 0; at < values.byteSize(); at += stride) {
            if (!Float.isFinite(values.get(ValueLayout.JAVA_FLOAT_UNALIGNED, at))) {
                return false;
            }
        }
        return true;
    }
}
