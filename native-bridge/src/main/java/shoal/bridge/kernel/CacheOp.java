package shoal.bridge.kernel;

import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.function.IntUnaryOperator;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Operations that read or write a sequence's cached state. Each names a part by its index in {@link CacheShape#parts}.
 */
public sealed interface CacheOp extends Op.Described {
    /** Reads the rows of earlier tokens. Its state is a ring of the last n rows, in which position p has row p mod n. */
    sealed interface WithHistory extends CacheOp {
        int part();

        Slot in();
    }

    /** A causal convolution of each channel by itself. kernel: (taps, channels), the oldest tap first. */
    record Convolve(int part, Slot in, float[] kernel, float @Nullable [] bias, int dilation, Slot out)
            implements WithHistory {
        public int taps() {
            return kernel.length / in.width();
        }

        @Override
        public OpUse use() {
            return OpUse.writes(out, in);
        }

        @Override
        public List<float @Nullable []> vectors() {
            return Arrays.asList(kernel, bias);
        }

        @Override
        public Op with(IntUnaryOperator parts, UnaryOperator<PreparedWeights> weights) {
            return new Convolve(parts.applyAsInt(part), in, kernel, bias, dilation, out);
        }
    }

    /**
     * The last token of each block of ratio tokens gets their weighted mean, and other tokens get zeros.
     *
     * @param in values; with a bias, as many scores follow, and their softmax over the tokens weighs each column. If the values are
     *     twice as wide as out, the first half counts for the next block and the second for the token's own
     * @param bias (ratio, values), added to the scores by the place in the block
     */
    record Compress(int part, Slot in, float @Nullable [] bias, int ratio, Slot out) implements WithHistory {
        /** Returns how many tokens contribute to a block. */
        public int reach() {
            return in.width() == 4 * out.width() ? 2 * ratio : ratio;
        }

        @Override
        public OpUse use() {
            return OpUse.writes(out, in);
        }

        @Override
        public List<float @Nullable []> vectors() {
            return Collections.singletonList(bias);
        }

        @Override
        public Op with(IntUnaryOperator parts, UnaryOperator<PreparedWeights> weights) {
            return new Compress(parts.applyAsInt(part), in, bias, ratio, out);
        }
    }

    /**
     * Looks up one row for each head by a hash of the last two, three, … token ids; each length has equally many heads.
     *
     * @param in token ids
     * @param multipliers one for each id, the newest first; the products are joined by xor
     * @param sizes for each head the number of its rows
     * @param offsets for each head its first row
     * @param endToken stands for all ids from an earlier end token back, and for those before the text
     */
    record EmbedNgrams(
            int part,
            Slot in,
            PreparedWeights table,
            long[] multipliers,
            long[] sizes,
            long[] offsets,
            int endToken,
            Slot out)
            implements WithHistory {
        @Override
        public OpUse use() {
            return OpUse.writes(out, in);
        }

        @Override
        public List<PreparedWeights> matrices() {
            return List.of(table);
        }

        @Override
        public Op with(IntUnaryOperator parts, UnaryOperator<PreparedWeights> weights) {
            return new EmbedNgrams(
                    parts.applyAsInt(part), in, weights.apply(table), multipliers, sizes, offsets, endToken, out);
        }
    }

    /**
     * Gated DeltaNet (Yang et al. 2024) and Mamba-2 (Dao and Gu 2024). Each value head has a state S (keySize, value size). For
     * each token u = strength * v, or by the delta rule strength * (v - decay * k·S); then S = decay * S + k uᵀ, and out = q·S.
     *
     * @param decays (T, value heads), as strengths. With the delta rule, a head may instead have one decay for each row of S
     * @param grouped whether neighbouring value heads share a key head; otherwise head h has key head h mod their number
     */
    record Recurrence(
            int part,
            Slot queries,
            Slot keys,
            Slot values,
            Slot decays,
            Slot strengths,
            int keySize,
            boolean grouped,
            boolean deltaRule,
            Slot out)
            implements CacheOp {
        public int heads() {
            return strengths.width();
        }

        /** 1, or the size of a key. */
        public int decaysOfHead() {
            return decays.width() / heads();
        }

        public int keyHeads() {
            return keys.width() / keySize;
        }

        public int valueSize() {
            return values.width() / heads();
        }

        @Override
        public OpUse use() {
            return OpUse.writes(out, queries, keys, values, decays, strengths);
        }

        @Override
        public Op with(IntUnaryOperator parts, UnaryOperator<PreparedWeights> weights) {
            return new Recurrence(
                    parts.applyAsInt(part), queries, keys, values, decays, strengths, keySize, grouped, deltaRule, out);
        }
    }

    /** Keeps the row of each token that ends a block of the part's ratio. */
    record StoreRows(int part, Slot rows) implements CacheOp {
        @Override
        public OpUse use() {
            return OpUse.touches(rows);
        }

        @Override
        public Op with(IntUnaryOperator parts, UnaryOperator<PreparedWeights> weights) {
            return new StoreRows(parts.applyAsInt(part), rows);
        }
    }

    /**
     * The indexer of sparse attention. A finished block scores the sum over heads of weight * max(query · its row, 0).
     *
     * @param headWeights (T, heads); null for ones
     * @param out the best blocks in rising order, as many as it is wide or as there are; among equals the later ones
     */
    record SelectBlocks(int part, Slot queries, @Nullable Slot headWeights, Slot out) implements CacheOp {
        @Override
        public OpUse use() {
            return OpUse.writes(out, queries, headWeights);
        }

        @Override
        public Op with(IntUnaryOperator parts, UnaryOperator<PreparedWeights> weights) {
            return new SelectBlocks(parts.applyAsInt(part), queries, headWeights, out);
        }
    }

    /**
     * The blocks that a token of sparse attention sees.
     *
     * @param part has one row for each block, seen beside the window. If it is the attention's own part, the token sees the positions of
     *     these blocks and of the unfinished one instead of a window
     * @param selected by {@link SelectBlocks}; null for all finished blocks
     */
    record Blocks(int part, int ratio, @Nullable Slot selected) {}

    /**
     * Attention over {@link CachePart.Kind#ROWS}. A row begins with the keys of all KV heads.
     *
     * @param valuesAt the column of the first value; 0 in latent attention, where the key's beginning is the value
     * @param relative null for scores without a bias by distance
     */
    record AttendRows(
            int part,
            Slot queries,
            int heads,
            int kvHeads,
            int valuesAt,
            Op.Scores scores,
            @Nullable Blocks blocks,
            @Nullable RelativeAttention relative,
            Slot out)
            implements CacheOp {
        public AttendRows(
                int part,
                Slot queries,
                int heads,
                int kvHeads,
                int valuesAt,
                Op.Scores scores,
                @Nullable Blocks blocks,
                Slot out) {
            this(part, queries, heads, kvHeads, valuesAt, scores, blocks, null, out);
        }

        @Override
        public OpUse use() {
            return OpUse.writes(
                    out,
                    queries,
                    blocks == null ? null : blocks.selected(),
                    relative == null ? null : relative.states(),
                    relative == null ? null : relative.sinks());
        }

        @Override
        public List<float @Nullable []> vectors() {
            return Arrays.asList(scores.sinks(), relative == null ? null : relative.table());
        }

        @Override
        public Op with(IntUnaryOperator parts, UnaryOperator<PreparedWeights> weights) {
            return new AttendRows(
                    parts.applyAsInt(part),
                    queries,
                    heads,
                    kvHeads,
                    valuesAt,
                    scores,
                    blocks == null
                            ? null
                            : new Blocks(parts.applyAsInt(blocks.part()), blocks.ratio(), blocks.selected()),
                    relative,
                    out);
        }
    }

    /**
     * Attention whose span differs from token to token.
     *
     * @param ahead (T, 1): how many later tokens of its slice each one sees, as within a picture
     * @param chunked whether the window does not slide, but begins at the multiples of its size
     */
    record AttendSpans(Op.Attention attention, @Nullable Slot ahead, boolean chunked) implements CacheOp {
        @Override
        public OpUse use() {
            return OpUse.writes(attention.out(), attention.queries(), ahead);
        }

        @Override
        public List<float @Nullable []> vectors() {
            return Collections.singletonList(attention.scores().sinks());
        }

        @Override
        public Op with(IntUnaryOperator parts, UnaryOperator<PreparedWeights> weights) {
            return new AttendSpans(
                    new Op.Attention(
                            parts.applyAsInt(attention.layer()),
                            attention.queries(),
                            attention.heads(),
                            attention.scores(),
                            attention.out()),
                    ahead,
                    chunked);
        }
    }
}
