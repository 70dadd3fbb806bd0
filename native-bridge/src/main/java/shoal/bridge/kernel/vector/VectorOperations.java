package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.FLOATS;
import static shoal.bridge.kernel.vector.Lanes.GROUPS;
import static shoal.bridge.kernel.vector.Lanes.WIDTH;

import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import jdk.incubator.vector.FloatVector;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.host.AttentionBlock;
import shoal.bridge.kernel.host.CachedRows;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.host.HostOperations;
import shoal.bridge.kernel.host.HostWeights;
import shoal.bridge.kernel.host.Int8Attention;
import shoal.bridge.kernel.scalar.CodedBlocks;
import shoal.bridge.kernel.scalar.FewBits;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.codec.gguf.GgmlType;

/** The sums of {@link ScalarOperations}, to the bit. A type without a kernel here runs on the plain loops. */
public final class VectorOperations implements HostOperations {
    private static final int LANES = ReductionOrder.LANES;

    private final ScalarOperations scalar = new ScalarOperations();
    private final ThreadLocal<VectorAttention> attention = ThreadLocal.withInitial(VectorAttention::new);
    private final ThreadLocal<Int8Attention> int8 =
            ThreadLocal.withInitial(() -> new Int8Attention(new VectorLevelProducts()));
    private final Map<GgmlType, MatrixKernel> kernels = new EnumMap<>(GgmlType.class);

    public VectorOperations() {
        kernels.put(GgmlType.F32, new VectorF32());
        kernels.put(GgmlType.F16, new VectorF16());
        kernels.put(GgmlType.BF16, new VectorBF16());
        kernels.put(GgmlType.Q8_0, new BlockKernel(new UnpackQ8_0(), new RowQ8_0(), WideQ8_0::new));
        kernels.put(GgmlType.Q4_0, new BlockKernel(new UnpackQ4_0(), new RowQ4_0(), WideQ4_0::new));
        kernels.put(GgmlType.Q4_1, new BlockKernel(new UnpackQ4_1(), new RowQ4_1()));
        kernels.put(GgmlType.Q5_0, new BlockKernel(new UnpackQ5_0(), new RowQ5_0()));
        kernels.put(GgmlType.Q5_1, new BlockKernel(new UnpackQ5_1(), new RowQ5_1()));
        kernels.put(GgmlType.Q2_K, new BlockKernel(new UnpackQ2_K(), new RowQ2_K()));
        kernels.put(GgmlType.Q3_K, new BlockKernel(new UnpackQ3_K(), new RowQ3_K()));
        kernels.put(GgmlType.Q4_K, new BlockKernel(new UnpackQ4_K(), new RowQ4_K(), WideQ4_K::new));
        kernels.put(GgmlType.Q5_K, new BlockKernel(new UnpackQ5_K(), new RowQ5_K(), WideQ5_K::new));
        kernels.put(GgmlType.Q6_K, new BlockKernel(new UnpackQ6_K(), new RowQ6_K(), WideQ6_K::new));
        kernels.put(GgmlType.IQ4_NL, new BlockKernel(new UnpackIQ4_NL(), new RowIQ4_NL()));
        kernels.put(GgmlType.IQ4_XS, new BlockKernel(new UnpackIQ4_XS(), new RowIQ4_XS()));
        kernels.put(GgmlType.MXFP4, new BlockKernel(new UnpackMXFP4(), new RowMXFP4()));
        for (GgmlType type : List.of(GgmlType.Q2_0, GgmlType.Q1_0)) {
            var unpacker = new UnpackFewBits(new FewBits(type));
            kernels.put(type, new BlockKernel(unpacker, unpacker));
        }
        for (GgmlType type : CodedBlocks.TYPES) {
            var unpacker = new UnpackCoded(new CodedBlocks(type));
            kernels.put(type, new BlockKernel(unpacker, new RowCoded(unpacker)));
        }
    }

    /** Bits of the vectors that run here: 128, 256 or 512. */
    public static int vectorBits() {
        return FLOATS.vectorBitSize();
    }

    @Override
    public Set<GgmlType> types() {
        return scalar.types();
    }

    @Override
    public void prepare(HostWeights w, HostBuffer x, int tokens, ComputePool pool, int pieces) {
        if (kernels.get(w.type()) instanceof BlockKernel blocks) {
            blocks.prepare(x, tokens, x.scaleFor(w.type()), pool, pieces);
        } else {
            HostOperations.super.prepare(w, x, tokens, pool, pieces);
        }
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
        MatrixKernel kernel = kernels.get(w.type());
        if (kernel == null) {
            scalar.multiply(w, firstRow, rowCount, x, tokens, out, outStride, outColumn);
        } else {
            kernel.multiply(w, firstRow, rowCount, x, tokens, out, outStride, outColumn);
        }
    }

    @Override
    public void dequantiseRow(HostWeights w, int row, float[] out, int outOffset) {
        scalar.dequantiseRow(w, row, out, outOffset);
    }

    @Override
    public void pack(float[] values, int from, int blocks, ActivationScale scale, byte[] out, int at) {
        if (VectorPacking.FITS) {
            VectorPacking.pack(values, from, blocks, scale, out, at);
        } else {
            HostOperations.super.pack(values, from, blocks, scale, out, at);
        }
    }

    @Override
    public void unpack(byte[] in, int at, int blocks, ActivationScale scale, float[] values, int from) {
        if (VectorPacking.FITS) {
            VectorPacking.unpack(in, at, blocks, scale, values, from);
        } else {
            HostOperations.super.unpack(in, at, blocks, scale, values, from);
        }
    }

    @Override
    public float sum(float[] values, int offset, int size) {
        float[] lanes = new float[LANES];
        int whole = size / LANES * LANES;
        for (int group = 0; group < GROUPS; group++) {
            FloatVector sum = FloatVector.zero(FLOATS);
            for (int c = group * WIDTH; c < whole; c += LANES) {
                sum = sum.add(FloatVector.fromArray(FLOATS, values, offset + c));
            }
            sum.intoArray(lanes, group * WIDTH);
        }
        for (int c = whole; c < size; c++) {
            lanes[c - whole] += values[offset + c];
        }
        return ReductionOrder.tree(lanes, 0);
    }

    @Override
    public float sumOfSquares(float[] values, int offset, int size) {
        float[] lanes = new float[LANES];
        int whole = size / LANES * LANES;
        for (int group = 0; group < GROUPS; group++) {
            FloatVector sum = FloatVector.zero(FLOATS);
            for (int c = group * WIDTH; c < whole; c += LANES) {
                FloatVector v = FloatVector.fromArray(FLOATS, values, offset + c);
                sum = v.fma(v, sum);
            }
            sum.intoArray(lanes, group * WIDTH);
        }
        for (int c = whole; c < size; c++) {
            float v = values[offset + c];
            lanes[c - whole] = Math.fma(v, v, lanes[c - whole]);
        }
        return ReductionOrder.tree(lanes, 0);
    }

    @Override
    public void attend(AttentionBlock block) {
        if (block.sequence().format() == CacheType.INT8) {
            int8.get().attend(block);
        } else {
            attention.get().attend(block);
        }
    }

    @Override
    public void gate(float[] gate, float[] up, Op.Gating gating, int from, int to) {
        int whole = from + (to - from) / WIDTH * WIDTH;
        switch (gating) {
            case SILU -> silu(gate, up, from, whole);
            case GELU -> gelu(gate, up, from, whole);
            case CLAMPED_SILU -> whole = from;
        }
        scalar.gate(gate, up, gating, whole, to);
    }

    @Override
    public void scoreRows(CachedRows rows, int column, int size, float[] queries, int at, int heads, float[] scores) {
        if (size % LANES != 0) {
            scalar.scoreRows(rows, column, size, queries, at, heads, scores);
            return;
        }
        float[] key = new float[size];
        float[] lanes = new float[LANES];
        for (int row = 0; row < rows.count(); row++) {
            rows.read(row, column, key);
            for (int head = 0; head < heads; head++) {
                scores[head * rows.count() + row] = dot(key, queries, at + head * size, lanes);
            }
        }
    }

    private static float dot(float[] key, float[] queries, int at, float[] lanes) {
        for (int group = 0; group < GROUPS; group++) {
            FloatVector sum = FloatVector.zero(FLOATS);
            for (int c = group * WIDTH; c < key.length; c += LANES) {
                sum = FloatVector.fromArray(FLOATS, key, c).fma(FloatVector.fromArray(FLOATS, queries, at + c), sum);
            }
            sum.intoArray(lanes, group * WIDTH);
        }
        return ReductionOrder.tree(lanes, 0);
    }

    private static void silu(float[] gate, float[] up, int from, int to) {
        for (int i = from; i < to; i += WIDTH) {
            VectorExponential.silu(FloatVector.fromArray(FLOATS, gate, i))
                    .mul(FloatVector.fromArray(FLOATS, up, i))
                    .intoArray(gate, i);
        }
    }

    private static void gelu(float[] gate, float[] up, int from, int to) {
        for (int i = from; i < to; i += WIDTH) {
            VectorExponential.gelu(FloatVector.fromArray(FLOATS, gate, i))
                    .mul(FloatVector.fromArray(FLOATS, up, i))
                    .intoArray(gate, i);
        }
    }
}
