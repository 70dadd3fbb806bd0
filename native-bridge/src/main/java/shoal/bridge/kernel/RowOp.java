package shoal.bridge.kernel;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;

/** Operations on each token's row by itself. Integers travel in slots as floats, which are exact up to 2^24. */
public sealed interface RowOp extends Op.Described {
    /** Run r of a {@link Gather} takes width values from column first + r * stride on. A stride of 0 repeats them. */
    record Columns(Slot slot, int first, int stride, int width) {
        public static Columns all(Slot slot) {
            return new Columns(slot, 0, 0, slot.width());
        }
    }

    /** Slices, joins and repeats: out consists of equal runs, and each run of its columns from all sources in turn. */
    record Gather(List<Columns> sources, int runs, Slot out) implements RowOp {
        public Gather {
            sources = List.copyOf(sources);
            long width = 0;
            for (Columns source : sources) {
                long end = source.first() + (runs - 1L) * source.stride() + source.width();
                Bounds.requireRange(
                        "columns of " + source.slot().name(),
                        end,
                        1,
                        source.slot().width());
                width += source.width();
            }
            Bounds.requireRange("columns of " + out.name(), runs * width, out.width(), out.width());
        }

        /** Puts whole slots side by side. */
        public static Gather join(List<Slot> parts, Slot row) {
            return new Gather(parts.stream().map(Columns::all).toList(), 1, row);
        }

        /** Undoes {@link #join}. */
        public static List<Gather> split(Slot row, List<Slot> parts) {
            List<Gather> all = new ArrayList<>();
            int first = 0;
            for (Slot part : parts) {
                all.add(new Gather(List.of(new Columns(row, first, 0, part.width())), 1, part));
                first += part.width();
            }
            return all;
        }

        @Override
        public OpUse use() {
            return new OpUse(sources.stream().map(Columns::slot).toList(), out);
        }
    }

    /** What {@link Apply} computes of x, a and b. rows.cl numbers them in this order. */
    enum Function {
        /** a * x + b. */
        LINEAR,
        /** a / (1 + exp(-x)) + b. */
        SIGMOID,
        SILU,
        /** ln(1 + exp(x)). */
        SOFTPLUS,
        EXP,
        /** max(x, 0)^2. */
        SQUARED_RELU,
        /** x within a..b. */
        CLAMP,
        /** sign(x) * sqrt(max(|x|, a)). */
        SIGNED_ROOT
    }

    /** Replaces each value by a function of it. */
    record Apply(Slot values, Function function, float a, float b) implements RowOp {
        @Override
        public OpUse use() {
            return OpUse.touches(values);
        }
    }

    /** Cuts values into as many runs as factors is wide, and multiplies each by its factor. */
    record Multiply(Slot factors, Slot values) implements RowOp {
        @Override
        public OpUse use() {
            return OpUse.touches(factors, values);
        }
    }

    /** values[t,c] = values[t,c] * weight[c] + bias[c]. Either may be absent, and a shorter one has one number for each run. */
    record Affine(Slot values, float @Nullable [] weight, float @Nullable [] bias) implements RowOp {
        @Override
        public OpUse use() {
            return OpUse.touches(values);
        }

        @Override
        public List<float @Nullable []> vectors() {
            return Arrays.asList(weight, bias);
        }
    }

    /** Cuts in into as many runs as out is wide, and adds up each. */
    record SumRuns(Slot in, Slot out) implements RowOp {
        @Override
        public OpUse use() {
            return OpUse.writes(out, in);
        }
    }

    /** Mixes streams of this size: stream j of out = the sum over i of shares[t,i,j] * stream i of in. */
    record MixStreams(Slot in, Slot shares, int size, Slot out) implements RowOp {
        @Override
        public OpUse use() {
            return OpUse.writes(out, in, shares);
        }
    }

    /**
     * Makes a square matrix doubly stochastic: softmax of each row plus epsilon, then columns and rows are divided in turns by
     * their sums plus epsilon. Columns come first and last, and are divided {@code iterations} times.
     */
    record Sinkhorn(Slot values, int side, int iterations, float epsilon) implements RowOp {
        @Override
        public OpUse use() {
            return OpUse.touches(values);
        }
    }

    /** out[t] = the token's id. Only a first stage knows it. */
    record TokenIds(Slot out) implements RowOp {
        @Override
        public OpUse use() {
            return OpUse.writes(out);
        }
    }

    /** Attention temperature: values *= 1 + growth * ln(1 + (position + shift) div period). */
    record ScaleByPosition(Slot values, float growth, int period, int shift) implements RowOp {
        @Override
        public OpUse use() {
            return OpUse.touches(values);
        }
    }

    /**
     * As {@link Op.Rope}, from a column of each head on, and at a position between 0 and the token's own.
     *
     * @param shift is added to the position
     * @param offsets (T, 3) of interleaved M-RoPE: pair i adds number i mod 3 to the position
     */
    record Rotate(
            Slot values,
            int headSize,
            int firstColumn,
            RopeTable table,
            int shift,
            @Nullable Slot offsets) implements RowOp {
        public Rotate {
            Bounds.requireRange("first rotated value of a head", firstColumn, 0, headSize - 2L * table.pairs());
        }

        @Override
        public OpUse use() {
            return OpUse.touches(values, offsets);
        }
    }

    /**
     * Chooses each token's experts.
     *
     * @param ids the tokens' ids, if the rule has a table
     * @param choices (T, 2 * used): the experts, best first, and then their weights
     */
    record Route(Slot logits, Routing rule, @Nullable Slot ids, Slot choices) implements RowOp {
        @Override
        public OpUse use() {
            return OpUse.writes(choices, logits, ids);
        }

        @Override
        public List<float @Nullable []> vectors() {
            return Arrays.asList(rule.bias(), rule.table(), rule.expertScales());
        }
    }
}
