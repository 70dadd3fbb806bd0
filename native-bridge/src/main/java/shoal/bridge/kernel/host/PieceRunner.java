package shoal.bridge.kernel.host;

import java.util.function.IntUnaryOperator;
import shoal.bridge.kernel.Op;

/** Stands in for the threads of a {@link ComputePool}, so that a benchmark can time each piece of work as it is cut for any number of them. */
public interface PieceRunner {
    int threads();

    /** What follows belongs to this operation. */
    void begins(Op op);

    /** Runs 0..size-1 in ranges, which threads would take in rising order. @param endOf tells where the range ends that begins at a place */
    void run(int size, IntUnaryOperator endOf, ComputePool.RangeBody body);
}
