package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.ReductionOrder;

/** The defaults of {@link HostOperations}. They define the bits that faster kernels must give. */
final class PlainLoops {
    private static final ValueLayout.OfFloat FLOAT = ValueLayout.JAVA_FLOAT_UNALIGNED;

    private PlainLoops() {}

    static void map(
            ElementMap function,
            float a,
            float b,
            float[] x,
            int xAt,
            float[] y,
            int yAt,
            float[] out,
            int at,
            int count) {
        switch (function) {
            case MULTIPLY -> {
                for (int c = 0; c < count; c++) {
                    out[at + c] *= x[xAt + c];
                }
            }
            case ADD_SCALED -> {
                for (int c = 0; c < count; c++) {
                    out[at + c] = Math.fma(a, x[xAt + c], out[at + c]);
                }
            }
            case ADD_PRODUCTS -> {
                for (int c = 0; c < count; c++) {
                    out[at + c] = Math.fma(x[xAt + c], y[yAt + c], out[at + c]);
                }
            }
            case RMS_NORM -> {
                for (int c = 0; c < count; c++) {
                    out[at + c] = x[xAt + c] * a * y[yAt + c];
                }
            }
            default -> {
                for (int c = 0; c < count; c++) {
                    out[at + c] = unary(function, a, b, out[at + c]);
                }
            }
        }
    }

    private static float unary(ElementMap function, float a, float b, float v) {
        return switch (function) {
            case SIGMOID -> a / (1f + Exponential.exp(-v)) + b;
            case SILU -> Exponential.silu(v);
            case EXP -> Exponential.exp(v);
            case SQUARED_RELU -> v < 0 ? 0 : v * v;
            case CLAMP -> v < a ? a : b < v ? b : v;
            case SOFT_CAP -> a * Exponential.tanh(v / a);
            default -> throw new IllegalArgumentException(function + " reads other values");
        };
    }

    /** Replaces values by the softmax of their scaled selves. A sink takes a share too; minus infinity takes none. */
    static void softmax(float[] values, int at, int count, float scale, float sink) {
        float max = sink;
        for (int i = at; i < at + count; i++) {
            values[i] *= scale;
            max = Math.max(max, values[i]);
        }
        float sum = Exponential.exp(sink - max);
        for (int i = at; i < at + count; i++) {
            values[i] = Exponential.exp(values[i] - max);
            sum += values[i];
        }
        for (int i = at; i < at + count; i++) {
            values[i] /= sum;
        }
    }

    /** Each row of the state gets an array of its own, because the JIT compiler vectorises only loops whose arrays share an index. */
    static void recur(RecurrenceBlock block) {
        int size = block.op().valueSize();
        float[][] state = new float[block.op().keySize()][size];
        for (int n = 0; n < state.length; n++) {
            MemorySegment.copy(block.state(), FLOAT, (long) Float.BYTES * n * size, state[n], 0, size);
        }
        float[] update = new float[size];
        float[] sum = new float[size];
        for (int row = block.firstRow(); row < block.firstRow() + block.rows(); row++) {
            int key = block.keyAt(row);
            int head = block.headAt(row);
            boolean byRow = block.op().decaysOfHead() > 1;
            int decays = head * block.op().decaysOfHead();
            Arrays.fill(sum, 0f);
            for (int n = 0; block.op().deltaRule() && n < state.length; n++) {
                addScaled(block.keys()[key + n] * (byRow ? block.decays()[decays + n] : 1), state[n], sum);
            }
            float common = byRow ? 1 : block.decays()[decays];
            for (int c = 0; c < size; c++) {
                update[c] = block.strengths()[head] * (block.values()[head * size + c] - common * sum[c]);
            }
            Arrays.fill(sum, 0f);
            for (int n = 0; n < state.length; n++) {
                float decay = block.decays()[decays + (byRow ? n : 0)];
                step(state[n], decay, block.keys()[key + n], update, block.queries()[key + n], sum);
            }
            System.arraycopy(sum, 0, block.out(), head * size, size);
        }
        for (int n = 0; n < state.length; n++) {
            MemorySegment.copy(state[n], 0, block.state(), FLOAT, (long) Float.BYTES * n * size, size);
        }
    }

    private static void step(float[] state, float decay, float key, float[] update, float query, float[] sum) {
        for (int c = 0; c < state.length; c++) {
            state[c] = Math.fma(key, update[c], state[c] * decay);
            sum[c] = Math.fma(query, state[c], sum[c]);
        }
    }

    private static void addScaled(float factor, float[] term, float[] sum) {
        for (int c = 0; c < sum.length; c++) {
            sum[c] = Math.fma(factor, term[c], sum[c]);
        }
    }

    static void scoreRows(CachedRows rows, int column, int size, float[] queries, int at, int heads, float[] scores) {
        float[] key = new float[size];
        float[] lanes = new float[ReductionOrder.LANES];
        for (int row = 0; row < rows.count(); row++) {
            rows.read(row, column, key);
            for (int head = 0; head < heads; head++) {
                Arrays.fill(lanes, 0f);
                for (int c = 0; c < size; c++) {
                    int lane = c % ReductionOrder.LANES;
                    lanes[lane] = Math.fma(key[c], queries[at + head * size + c], lanes[lane]);
                }
                scores[head * rows.count() + row] = ReductionOrder.tree(lanes, 0);
            }
        }
    }

    static void sumRows(CachedRows rows, int column, int size, float[] shares, int heads, float[] out, int at) {
        float[] value = new float[size];
        float[][] sums = new float[heads][size];
        for (int row = 0; row < rows.count(); row++) {
            rows.read(row, column, value);
            for (int head = 0; head < heads; head++) {
                addScaled(shares[head * rows.count() + row], value, sums[head]);
            }
        }
        for (int head = 0; head < heads; head++) {
            System.arraycopy(sums[head], 0, out, at + head * size, size);
        }
    }
}
