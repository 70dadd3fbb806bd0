package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.FLOATS;
import static shoal.bridge.kernel.vector.Lanes.GROUPS;
import static shoal.bridge.kernel.vector.Lanes.INTS;
import static shoal.bridge.kernel.vector.Lanes.WIDTH;

import java.util.function.Supplier;
import jdk.incubator.vector.FloatVector;
import jdk.incubator.vector.IntVector;
import jdk.incubator.vector.VectorOperators;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.host.HostWeights;

/**
 * The kernel for any block type. With few tokens it takes rows one by one, in steps that each stay in L1: the type's
 * own {@link RowLoop}, then {@link BlockSums}, then the scaling of the block sums. With many tokens,
 * {@link PanelKernel} takes over.
 */
final class BlockKernel implements MatrixKernel {
    private static final int LANES = ReductionOrder.LANES;

    /**
     * As many whole rows as fit in this many columns are processed as one long row, which stays in L1. For a single row
     * of 2,048 columns, the loop's prologue and tail take as long as its body.
     */
    private static final int TOGETHER = 8192;

    /** From so many tokens on panels are faster. */
    private static final int MANY = 4;

    private final Unpacker unpacker;
    private final RowLoop loop;
    private final PanelKernel panels;
    private final MatrixKernel few;

    BlockKernel(Unpacker unpacker, RowLoop loop) {
        this.unpacker = unpacker;
        this.loop = loop;
        panels = new PanelKernel(unpacker);
        few = this::multiplyFew;
    }

    /** @param few what takes the loop's place where vectors have 512 bits */
    BlockKernel(Unpacker unpacker, RowLoop loop, Supplier<MatrixKernel> few) {
        this.unpacker = unpacker;
        this.loop = loop;
        panels = new PanelKernel(unpacker);
        this.few = WIDTH == LANES ? few.get() : this::multiplyFew;
    }

    /** As {@link shoal.bridge.kernel.host.HostOperations#prepare}. */
    void prepare(HostBuffer x, int tokens, ActivationScale scale, ComputePool pool, int pieces) {
        if (tokens < MANY) {
            x.quantise(tokens, pool, pieces);
        } else {
            panels.prepare(x, tokens, scale, pool, pieces);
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
        if (tokens < MANY) {
            few.multiply(w, firstRow, rowCount, x, tokens, out, outStride, outColumn);
        } else {
            panels.multiply(w, firstRow, rowCount, x, tokens, out, outStride, outColumn);
        }
    }

    private void multiplyFew(
            HostWeights w,
            int firstRow,
            int rowCount,
            HostBuffer x,
            int tokens,
            float[] out,
            int outStride,
            int outColumn) {
        int columns = w.columns();
        int parts = columns / HostBuffer.BLOCK;
        int together = Math.clamp(TOGETHER / columns, 1, rowCount);
        UnpackedRows rows = new UnpackedRows(1, together * columns);
        BlockSums sums = new BlockSums(together * parts, loop.fold());
        float[] lanes = new float[LANES];
        HalfSums halves =
                unpacker.constants() == Unpacker.Constants.PER_HALF ? HalfSums.of(x, tokens * columns) : HalfSums.NONE;
        short[] levels = together == 1 ? x.levels16() : repeated(x.levels16(), columns, tokens, together);
        for (int r = 0; r < rowCount; r += together) {
            int count = Math.min(together, rowCount - r);
            long offset = (firstRow + r) * w.rowBytes();
            for (int t = 0; t < tokens; t++) {
                loop.multiply(w.bytes(), offset, count * columns, levels, t * together * columns, sums, rows);
                int[] products = sums.fold();
                for (int i = 0; i < count; i++) {
                    add(products, rows, i * parts, parts, x, t * parts, halves, sums, lanes);
                    out[t * outStride + outColumn + r + i] = ReductionOrder.tree(lanes, 0);
                }
            }
        }
    }

    /** Each token's levels so many times over: what several rows, one after another, are multiplied by. */
    private static short[] repeated(short[] levels, int columns, int tokens, int times) {
        short[] all = new short[tokens * times * columns];
        for (int i = 0; i < tokens * times; i++) {
            System.arraycopy(levels, i / times * columns, all, i * columns, columns);
        }
        return all;
    }

    /** Sums of activation levels over the halves of blocks. */
    private record HalfSums(int[] low, int[] high) {
        static final HalfSums NONE = new HalfSums(new int[0], new int[0]);

        /** Of the first columns of all rows together. */
        static HalfSums of(HostBuffer x, int columns) {
            int[] low = new int[columns / HostBuffer.BLOCK];
            int[] high = new int[low.length];
            for (int part = 0; part < low.length; part++) {
                for (int i = 0; i < LANES; i++) {
                    low[part] += x.levels8()[part * HostBuffer.BLOCK + i];
                }
                high[part] = x.levelSums()[part] - low[part];
            }
            return new HalfSums(low, high);
        }
    }

    /** A row's products, from index part on, with a token whose blocks start at index other, go to lanes. */
    private void add(
            int[] products,
            UnpackedRows rows,
            int part,
            int parts,
            HostBuffer x,
            int other,
            HalfSums halves,
            BlockSums sums,
            float[] lanes) {
        switch (unpacker.constants()) {
            case NONE -> add(products, rows.scales, part, loop.bias(), x.levelSums(), x.scales(), other, parts, lanes);
            case PER_PART ->
                addWithConstants(
                        products,
                        rows.scales,
                        rows.constants,
                        part,
                        loop.bias(),
                        x.levelSums(),
                        x.levelSums(),
                        other,
                        x.scales(),
                        other,
                        parts,
                        lanes);
            case PER_HALF ->
                addWithConstants(
                        products,
                        rows.scales,
                        rows.constants,
                        part,
                        loop.bias(),
                        x.levelSums(),
                        sums.ofFactors(halves.low(), halves.high(), other, part, parts),
                        0,
                        x.scales(),
                        other,
                        parts,
                        lanes);
        }
    }

    private static void add(
            int[] products,
            float[] scales,
            int first,
            int bias,
            int[] levelSums,
            float[] others,
            int other,
            int parts,
            float[] lanes) {
        int whole = parts / LANES * LANES;
        for (int group = 0; group < GROUPS; group++) {
            FloatVector sum = FloatVector.zero(FLOATS);
            for (int part = group * WIDTH; part < whole; part += LANES) {
                FloatVector scale = FloatVector.fromArray(FLOATS, scales, first + part)
                        .mul(FloatVector.fromArray(FLOATS, others, other + part));
                FloatVector product = (FloatVector) IntVector.fromArray(INTS, products, first + part)
                        .add(IntVector.fromArray(INTS, levelSums, other + part).mul(bias))
                        .convert(VectorOperators.I2F, 0);
                sum = product.fma(scale, sum);
            }
            sum.intoArray(lanes, group * WIDTH);
        }
        for (int part = whole; part < parts; part++) {
            int product = products[first + part] + bias * levelSums[other + part];
            lanes[part - whole] =
                    Math.fma((float) product, scales[first + part] * others[other + part], lanes[part - whole]);
        }
    }

    private static void addWithConstants(
            int[] products,
            float[] scales,
            float[] constants,
            int first,
            int bias,
            int[] biased,
            int[] levelSums,
            int levelSum,
            float[] others,
            int other,
            int parts,
            float[] lanes) {
        int whole = parts / LANES * LANES;
        for (int group = 0; group < GROUPS; group++) {
            FloatVector sum = FloatVector.zero(FLOATS);
            for (int part = group * WIDTH; part < whole; part += LANES) {
                FloatVector activation = FloatVector.fromArray(FLOATS, others, other + part);
                FloatVector scale =
                        FloatVector.fromArray(FLOATS, scales, first + part).mul(activation);
                FloatVector constant = FloatVector.fromArray(FLOATS, constants, first + part);
                // No helper may be called here: see RowLoop.
                FloatVector product = (FloatVector) IntVector.fromArray(INTS, products, first + part)
                        .add(IntVector.fromArray(INTS, biased, other + part).mul(bias))
                        .convert(VectorOperators.I2F, 0);
                FloatVector levels = (FloatVector)
                        IntVector.fromArray(INTS, levelSums, levelSum + part).convert(VectorOperators.I2F, 0);
                sum = levels.mul(activation).fma(constant, product.fma(scale, sum));
            }
            sum.intoArray(lanes, group * WIDTH);
        }
        for (int part = whole; part < parts; part++) {
            int lane = part - whole;
            float activation = others[other + part];
            int product = products[first + part] + bias * biased[other + part];
            lanes[lane] = Math.fma((float) product, scales[first + part] * activation, lanes[lane]);
            lanes[lane] =
                    Math.fma((float) levelSums[levelSum + part] * activation, constants[first + part], lanes[lane]);
        }
    }
}
