package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.ADDRESS;
import static shoal.bridge.kernel.vector.Lanes.FLOATS;
import static shoal.bridge.kernel.vector.Lanes.MEMORY;
import static shoal.bridge.kernel.vector.Lanes.ORDER;
import static shoal.bridge.kernel.vector.Lanes.WIDTH;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.ref.Reference;
import jdk.incubator.vector.FloatVector;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.host.HostWeights;

/**
 * The prefill kernel. It unpacks {@link Panel panels} of {@link Panel#ROWS} rows in column-major order, which stay in
 * L2 while all tokens pass, {@link Tiles#TOKENS} at a time. Rows lie in lanes, so a block's products are added without
 * any exchange between lanes.
 */
final class PanelKernel {
    private static final int ROWS = Panel.ROWS;
    private static final int TOKENS = Panel.TOKENS;

    /** From a lane's sums to the next one's, in bytes. */
    private static final long LANE = Panel.TILE_BYTES;

    /** From the lanes of {@link ReductionOrder} of one tile to those of the next. */
    private static final long TILE = Panel.LANES * LANE;

    private final Tiles tiles;
    private final ThreadLocal<Scratch> scratch;

    PanelKernel(Unpacker unpacker) {
        boolean pairs = PairPanel.fits(unpacker);
        tiles = pairs ? Tiles.PAIRED : Tiles.SINGLE;
        scratch =
                ThreadLocal.withInitial(() -> new Scratch(pairs ? new PairPanel(unpacker) : new FloatPanel(unpacker)));
    }

    /** As {@link shoal.bridge.kernel.host.HostOperations#prepare}. */
    void prepare(HostBuffer x, int tokens, ActivationScale scale, ComputePool pool, int pieces) {
        tiles.lay(x, tokens, scale, pool, pieces);
    }

    /** As {@link MatrixKernel#multiply}. */
    void multiply(
            HostWeights w,
            int firstRow,
            int rowCount,
            HostBuffer x,
            int tokens,
            float[] out,
            int outStride,
            int outColumn) {
        Scratch own = scratch.get();
        Panel panel = own.panel;
        int columns = w.columns();
        int tileCount = Math.ceilDiv(tokens, TOKENS);
        boolean whole = columns <= panel.width;
        long lanes = own.lanes(whole ? 1 : tileCount, columns / HostBuffer.BLOCK);
        for (int row = 0; row < rowCount; row += ROWS) {
            int rows = Math.min(ROWS, rowCount - row);
            for (int column = 0; column < columns; column += panel.width) {
                int count = Math.min(panel.width, columns - column);
                int block = column / HostBuffer.BLOCK;
                panel.unpack(w, firstRow + row, rows, column, count);
                for (int tile = 0; tile < tileCount; tile++) {
                    long at = whole ? lanes : lanes + tile * TILE;
                    panel.multiply(
                            tiles.address(x, tile) + (long) block * tiles.recordBytes,
                            block,
                            count / HostBuffer.BLOCK,
                            at);
                    if (column + count == columns) {
                        int token = tile * TOKENS;
                        int some = Math.min(TOKENS, tokens - token);
                        finish(at, some, rows, out, outStride, token * outStride + outColumn + row);
                    }
                }
            }
        }
        Reference.reachabilityFence(x);
        Reference.reachabilityFence(own);
    }

    /** Adds a tile's lanes as {@link ReductionOrder#tree} does, and hands its sums out. */
    private static void finish(long lanes, int tokens, int rows, float[] out, int outStride, int first) {
        for (int t = 0; t < TOKENS; t++) {
            for (int row = 0; row < ROWS; row += WIDTH) {
                long at = (lanes + (long) t * Panel.ROW_BYTES + (long) row * Float.BYTES) & ADDRESS;
                FloatVector a = FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 0 * LANE, ORDER)
                        .add(FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 8 * LANE, ORDER))
                        .add(FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 4 * LANE, ORDER)
                                .add(FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 12 * LANE, ORDER)));
                FloatVector b = FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 1 * LANE, ORDER)
                        .add(FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 9 * LANE, ORDER))
                        .add(FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 5 * LANE, ORDER)
                                .add(FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 13 * LANE, ORDER)));
                FloatVector c = FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 2 * LANE, ORDER)
                        .add(FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 10 * LANE, ORDER))
                        .add(FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 6 * LANE, ORDER)
                                .add(FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 14 * LANE, ORDER)));
                FloatVector d = FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 3 * LANE, ORDER)
                        .add(FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 11 * LANE, ORDER))
                        .add(FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 7 * LANE, ORDER)
                                .add(FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 15 * LANE, ORDER)));
                FloatVector sum = a.add(c).add(b.add(d));
                int to = first + t * outStride + row;
                if (t < tokens && row + WIDTH <= rows) {
                    sum.intoArray(out, to);
                } else if (t < tokens && row < rows) {
                    sum.intoArray(out, to, FLOATS.indexInRange(row, rows));
                }
            }
        }
    }

    /** One thread's. */
    private static final class Scratch {
        private final Panel panel;

        private MemorySegment lanes = MemorySegment.NULL;

        Scratch(Panel panel) {
            this.panel = panel;
        }

        /** Lanes without a block are zeros; each other one is written before it is read. */
        long lanes(int tiles, int blocks) {
            if (lanes.byteSize() < tiles * TILE) {
                lanes = Arena.ofAuto().allocate(tiles * TILE, Panel.VECTOR_BYTES);
            } else if (blocks < Panel.LANES) {
                lanes.fill((byte) 0);
            }
            return lanes.address();
        }
    }
}
