package shoal.bench.race;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.List;
import shoal.bridge.kernel.host.ComputePool;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.ModelFile;

/**
 * The yardstick of decode: reads a model's weights and computes nothing. It reads the engine's own mapping with as many threads, in four
 * streams each, so that page sizes are the same; and between the engine's tokens, since other tenants change the bandwidth within seconds.
 */
final class WeightReader implements AutoCloseable {
    private static final int LINE_BYTES = 64;
    private static final int STREAMS = 4;
    private static final int PIECE_BYTES = 4 << 20;

    private final List<MemorySegment> pieces = new ArrayList<>();
    private final ComputePool pool;
    private int next;

    /** Keeps the JIT compiler from dropping the reads. */
    @SuppressWarnings("unused")
    private volatile long sum;

    WeightReader(ModelFile file, int threads) {
        pool = new ComputePool(threads);
        for (TensorInfo info : file.header().tensors()) {
            MemorySegment tensor = file.tensor(info);
            for (long at = 0; at < tensor.byteSize(); at += PIECE_BYTES) {
                pieces.add(tensor.asSlice(at, Math.min(PIECE_BYTES, tensor.byteSize() - at)));
            }
        }
    }

    /** Reads at least so many bytes, from where the last call has ended. Returns bytes a second. */
    double read(double bytes) {
        int first = next;
        int count = 0;
        long taken = 0;
        while (taken < bytes) {
            taken += pieces.get((first + count++) % pieces.size()).byteSize();
        }
        next = (first + count) % pieces.size();
        long started = System.nanoTime();
        pool.run(count, i -> sum = sumOf(pieces.get((first + i) % pieces.size())));
        return taken * 1e9 / (System.nanoTime() - started);
    }

    /** One load brings a whole cache line. With more, the loop itself would be the limit. */
    private static long sumOf(MemorySegment piece) {
        int lines = (int) (piece.byteSize() / STREAMS / LINE_BYTES);
        long sum = 0;
        for (int line = 0; line < lines; line++) {
            sum += word(piece, line)
                    + word(piece, line + lines)
                    + word(piece, line + 2 * lines)
                    + word(piece, line + 3 * lines);
        }
        return sum;
    }

    private static long word(MemorySegment piece, int line) {
        return piece.get(ValueLayout.JAVA_LONG_UNALIGNED, (long) line * LINE_BYTES);
    }

    @Override
    public void close() {
        pool.close();
    }
}
