package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.List;
import shoal.bridge.kernel.group.Step;
import shoal.codec.group.Division;
import shoal.codec.group.RowShares.Span;

/**
 * Begins the next matrix while an exchange is under way. A token's time goes into reading weights, and that needs none of the missing values,
 * so the waiting thread pulls its next rows into the processor's cache.
 */
final class WeightPrefetch implements Runnable {
    private static final int LINE = 64;

    /** The mesh is polled again after so many bytes, which take about a microsecond. */
    private static final int BYTES_A_CALL = 16 << 10;

    /** More would push the first bytes out of the cache again. */
    private static final int MOST_BYTES = 2 << 20;

    private MemorySegment weights = MemorySegment.NULL;
    private long next;
    private long end;

    /** Keeps the JIT compiler from dropping the reads. */
    @SuppressWarnings("unused")
    private int sum;

    /** Aims at the first product from a step on. */
    void aim(List<Step> steps, int from, Division division, int rank) {
        end = next;
        for (int at = from; at < steps.size() && !(steps.get(at) instanceof Step.Exchange); at++) {
            if (steps.get(at) instanceof Step.Products products) {
                Step.Product first = products.products().getFirst();
                var matrix = (HostWeights) first.op().weights();
                List<Span> own = first.cut().columns(division, rank, matrix.rows());
                if (!own.isEmpty()) {
                    weights = matrix.bytes();
                    next = own.getFirst().first() * matrix.rowBytes();
                    end = Math.min(own.getFirst().end() * matrix.rowBytes(), next + MOST_BYTES);
                }
                return;
            }
        }
    }

    @Override
    public void run() {
        int read = 0;
        for (long stop = Math.min(end, next + BYTES_A_CALL); next < stop; next += LINE) {
            read += weights.get(ValueLayout.JAVA_BYTE, next);
        }
        sum += read;
    }
}
