package shoal.bridge.kernel.ffm;

import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.Int8Page;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.host.AttentionBlock;
import shoal.bridge.kernel.host.CachedRows;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.ElementMap;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.host.HostOperations;
import shoal.bridge.kernel.host.HostWeights;
import shoal.bridge.kernel.host.RecurrenceBlock;
import shoal.bridge.library.NativeLibrary;
import shoal.codec.gguf.GgmlType;

/**
 * Products of matrices, attention, recurrences and element-wise functions in C, with the bits of the plain loops; everything else is
 * done by other operations.
 */
public final class NativeOperations implements HostOperations {
    static final Set<GgmlType> TYPES = EnumSet.of(
            GgmlType.F32,
            GgmlType.F16,
            GgmlType.BF16,
            GgmlType.F8_E4M3,
            GgmlType.Q8_0,
            GgmlType.Q4_0,
            GgmlType.Q4_1,
            GgmlType.Q5_0,
            GgmlType.Q5_1,
            GgmlType.Q2_K,
            GgmlType.Q3_K,
            GgmlType.Q4_K,
            GgmlType.Q5_K,
            GgmlType.Q6_K,
            GgmlType.IQ4_NL,
            GgmlType.IQ4_XS,
            GgmlType.IQ3_S,
            GgmlType.IQ3_XXS,
            GgmlType.IQ2_S,
            GgmlType.IQ2_XS,
            GgmlType.IQ2_XXS,
            GgmlType.IQ1_M,
            GgmlType.IQ1_S,
            GgmlType.MXFP4,
            GgmlType.NVFP4,
            GgmlType.Q2_0,
            GgmlType.Q1_0);

    /**
     * A call is limited to about a millisecond, since it blocks the garbage collector. The limits count bytes of
     * weights, products and gates.
     */
    private static final long CALL_BYTES = 8L << 20;

    private static final long CALL_PRODUCTS = 300_000_000;

    private static final int CALL_ELEMENTS = 1 << 20;

    /** Rows that C takes at once: two panels. */
    private static final int PANEL_ROWS = 32;

    /** Tokens packed in a call. */
    private static final int PACK_TOKENS = 28;

    private final KernelSymbols symbols;
    private final HybridSymbols hybrid;
    private final NativeAttention attention;
    private final InstructionSet level;
    private final HostOperations others;
    private final long callProducts;
    private final ThreadLocal<Scratch> scratch = ThreadLocal.withInitial(Scratch::new);

    /**
     * @param level one of {@link #levels} of that library
     * @param others the fallback for operations that have no C function
     */
    public NativeOperations(NativeLibrary.Loaded library, InstructionSet level, HostOperations others) {
        this(library, level, others, CALL_PRODUCTS);
    }

    /** @param callProducts how many products a call does at most, if its smallest part does not take more */
    public NativeOperations(
            NativeLibrary.Loaded library, InstructionSet level, HostOperations others, long callProducts) {
        symbols = new KernelSymbols(library);
        hybrid = new HybridSymbols(library, level);
        attention = new NativeAttention(symbols, level, callProducts, scratch);
        this.level = level;
        this.others = others;
        this.callProducts = callProducts;
    }

    /** What runs on this CPU, slowest first. */
    public static List<InstructionSet> levels(NativeLibrary.Loaded library) {
        return new KernelSymbols(library).levels();
    }

    @Override
    public Set<GgmlType> types() {
        return others.types();
    }

    @Override
    public void prepare(HostWeights w, HostBuffer x, int tokens, ComputePool pool, int pieces) {
        if (!TYPES.contains(w.type())) {
            others.prepare(w, x, tokens, pool, pieces);
            return;
        }
        if (w.type().blockValues() == 1) {
            return;
        }
        ActivationScale scale = x.scaleFor(w.type());
        Layout layout = Layout.of(level, w.type(), w.columns(), tokens);
        if (x.packedRows(layout) != tokens) {
            MemorySegment packed = x.room(symbols.packedBytes(x.width(), tokens));
            MemorySegment values = MemorySegment.ofArray(x.values());
            pool.ranges((tokens + PACK_TOKENS - 1) / PACK_TOKENS, pieces, (from, to) -> {
                for (int part = from; part < to; part++) {
                    int first = part * PACK_TOKENS;
                    int end = Math.min(tokens, first + PACK_TOKENS);
                    symbols.pack(level, layout, values, x.width(), tokens, first, end, scale, packed);
                }
            });
            x.packed(layout, tokens);
        }
    }

    @Override
    public boolean preparesAlike(GgmlType one, GgmlType other, int columns, int tokens) {
        return one == other
                || (TYPES.contains(one)
                        && TYPES.contains(other)
                        && one.blockValues() == other.blockValues()
                        && Layout.of(level, one, columns, tokens) == Layout.of(level, other, columns, tokens));
    }

    @Override
    public void multiply(
            HostWeights w,
            int firstRow,
            int rowCount,
            HostBuffer x,
            int tokens,
            float[] out,
            int outStride,
            int outColumn) {
        if (!TYPES.contains(w.type())) {
            others.multiply(w, firstRow, rowCount, x, tokens, out, outStride, outColumn);
            return;
        }
        if (tokens == 0) {
            return;
        }
        Layout layout = Layout.of(level, w.type(), w.columns(), tokens);
        boolean blocks = w.type().blockValues() > 1;
        if (blocks && x.packedRows(layout) != tokens) {
            throw new IllegalStateException(
                    tokens + " rows of activations are to be multiplied, " + x.packedRows(layout) + " are prepared");
        }
        MemorySegment activations = blocks ? x.room(0) : MemorySegment.ofArray(x.values());
        MemorySegment results = MemorySegment.ofArray(out);
        MemorySegment room = scratch.get().forRows(w.columns(), symbols);
        int step = rowsPerCall(w, tokens);
        for (int row = 0; row < rowCount; row += step) {
            int rows = Math.min(step, rowCount - row);
            symbols.multiply(
                    level,
                    layout,
                    w.type().id(),
                    w.bytes().asSlice((firstRow + row) * w.rowBytes(), rows * w.rowBytes()),
                    rows,
                    w.columns(),
                    activations,
                    tokens,
                    results.asSlice((long) Float.BYTES * (outColumn + row)),
                    outStride,
                    room);
        }
    }

    private int rowsPerCall(HostWeights w, int tokens) {
        long rows = Math.min(CALL_BYTES / w.rowBytes(), callProducts / ((long) w.columns() * tokens));
        return (int) Math.max(PANEL_ROWS, rows / PANEL_ROWS * PANEL_ROWS);
    }

    @Override
    public void dequantiseRow(HostWeights w, int row, float[] out, int outOffset) {
        others.dequantiseRow(w, row, out, outOffset);
    }

    @Override
    public void pack(float[] values, int from, int blocks, ActivationScale scale, byte[] out, int at) {
        others.pack(values, from, blocks, scale, out, at);
    }

    @Override
    public void unpack(byte[] in, int at, int blocks, ActivationScale scale, float[] values, int from) {
        others.unpack(in, at, blocks, scale, values, from);
    }

    @Override
    public float sum(float[] values, int offset, int size) {
        return others.sum(values, offset, size);
    }

    @Override
    public float sumOfSquares(float[] values, int offset, int size) {
        return symbols.sumOfSquares(level, slice(values, offset), size);
    }

    @Override
    public void attend(AttentionBlock block) {
        if (dividesAttention(block.sequence().headSize(block.layer()))) {
            attention.attend(block);
        } else {
            others.attend(block);
        }
    }

    @Override
    public boolean dividesAttention(int headSize) {
        return headSize % ReductionOrder.LANES == 0;
    }

    @Override
    public void attendTogether(List<AttentionBlock> blocks, ComputePool pool) {
        attention.attendTogether(blocks, pool);
    }

    /** In C. */
    @Override
    public void store(Int8Page.Row row) {
        attention.store(row);
    }

    static MemorySegment slice(float[] values, int from) {
        return MemorySegment.ofArray(values).asSlice((long) Float.BYTES * from);
    }

    @Override
    public void gate(float[] gate, float[] up, Op.Gating gating, int from, int to) {
        for (int at = from; at < to; at += CALL_ELEMENTS) {
            symbols.gate(level, gating, slice(gate, at), slice(up, at), Math.min(CALL_ELEMENTS, to - at));
        }
    }

    @Override
    public void map(
            ElementMap function,
            float a,
            float b,
            float[] x,
            int xAt,
            float[] y,
            int yAt,
            float[] out,
            int at,
            int width,
            int rows) {
        Objects.checkFromIndexSize(xAt, width * rows, x.length);
        Objects.checkFromIndexSize(yAt, width, y.length);
        Objects.checkFromIndexSize(at, width * rows, out.length);
        hybrid.map(function, a, b, x, xAt, y, yAt, out, at, width, rows);
    }

    @Override
    public void recur(RecurrenceBlock block) {
        int size = block.op().valueSize();
        if (size % ReductionOrder.LANES != 0) {
            others.recur(block);
        } else {
            hybrid.recur(block, scratch.get().room(Float.BYTES * (block.op().keySize() + 1L) * size));
        }
    }

    @Override
    public void scoreRows(CachedRows rows, int column, int size, float[] queries, int at, int heads, float[] scores) {
        if (size % ReductionOrder.LANES != 0) {
            others.scoreRows(rows, column, size, queries, at, heads, scores);
        } else {
            hybrid.multiplyCached(false, rows, column, size, heads, scores, queries, at);
        }
    }

    @Override
    public void sumRows(CachedRows rows, int column, int size, float[] shares, int heads, float[] out, int at) {
        if (size % ReductionOrder.LANES != 0) {
            others.sumRows(rows, column, size, shares, heads, out, at);
        } else {
            Arrays.fill(out, at, at + heads * size, 0f);
            hybrid.multiplyCached(true, rows, column, size, heads, shares, out, at);
        }
    }
}
