package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.FLOATS;
import static shoal.bridge.kernel.vector.Lanes.GROUPS;
import static shoal.bridge.kernel.vector.Lanes.WIDTH;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import jdk.incubator.vector.FloatVector;
import jdk.incubator.vector.VectorOperators;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.host.AttentionBlock;
import shoal.bridge.kernel.host.HostSequence;
import shoal.bridge.kernel.scalar.ScalarOperations;

/**
 * Attention, page by page: a page's keys, and later its values, are made F32 once for all queries of a block. Positions
 * lie in lanes for scores, a head's values for the sums. An instance is one thread's scratch space, which only grows.
 */
final class VectorAttention {
    private static final int PAGE = HostSequence.PAGE_POSITIONS;
    private static final int BLOCK = CacheType.BLOCK;

    /** Queries that meet a page of keys at once. */
    private static final int TOGETHER = 8;

    private float[] page = new float[0];
    private float[] scores = new float[0];
    private float[] inverses = new float[0];
    private final float[] lanes = new float[ReductionOrder.LANES];
    private final int[] offsets = new int[TOGETHER];
    private final int[] places = new int[TOGETHER];

    void attend(AttentionBlock block) {
        int size = block.sequence().headSize(block.layer());
        int count = block.count();
        int start = block.first(0) / PAGE * PAGE;
        int end = (block.end(count - 1) + PAGE - 1) / PAGE * PAGE;
        int stride = end - start;
        if (page.length < PAGE * size) {
            page = new float[PAGE * size];
        }
        if (scores.length < Math.multiplyExact(count, stride)) {
            scores = new float[count * stride];
        }
        if (inverses.length < count) {
            inverses = new float[count];
        }
        for (int p = start; p < end; p += PAGE) {
            loadKeys(block.sequence(), block.layer(), block.kvHead(), p);
            for (int i = 0; i < count; i += TOGETHER) {
                for (int q = 0; q < TOGETHER; q++) {
                    int query = Math.min(i + q, count - 1);
                    offsets[q] = block.offset(query);
                    places[q] = query * stride + p - start;
                }
                products(page, size, block.queries(), offsets, scores, places);
            }
        }
        for (int i = 0; i < count; i++) {
            float inverse = 1f / softmax(block, i, start, i * stride, stride);
            Arrays.fill(block.out(), block.offset(i), block.offset(i) + size, 0f);
            inverses[i] = inverse;
        }
        for (int p = start; p < end; p += PAGE) {
            loadValues(block.sequence(), block.layer(), block.kvHead(), p);
            for (int i = 0; i < count; i++) {
                int from = Math.max(block.first(i) - p, 0);
                int to = Math.min(block.end(i) - p, PAGE);
                int score = i * stride + p - start;
                if (i + 1 < count && Math.max(block.first(i + 1) - p, 0) == from) {
                    // No query sees fewer positions than the one before it.
                    int next = i + 1;
                    addValues(
                            page,
                            size,
                            from,
                            to,
                            scores,
                            score,
                            score + stride,
                            block.out(),
                            block.offset(i),
                            block.offset(next));
                    from = Math.max(from, to);
                    to = Math.min(block.end(next) - p, PAGE);
                    score += stride;
                    i = next;
                }
                if (from < to) {
                    addValues(page, size, from, to, scores, score, block.out(), block.offset(i));
                }
            }
        }
        for (int i = 0; i < count; i++) {
            int offset = block.offset(i);
            for (int c = 0; c < size; c++) {
                block.out()[offset + c] *= inverses[i];
            }
        }
    }

    /** Eight queries times 16 keys. */
    private static void products(float[] keys, int size, float[] queries, int[] offsets, float[] scores, int[] places) {
        int a = offsets[0];
        int b = offsets[1];
        int c = offsets[2];
        int d = offsets[3];
        int e = offsets[4];
        int f = offsets[5];
        int g = offsets[6];
        int h = offsets[7];
        for (int group = 0; group < GROUPS; group++) {
            FloatVector sumA = FloatVector.zero(FLOATS);
            FloatVector sumB = sumA;
            FloatVector sumC = sumA;
            FloatVector sumD = sumA;
            FloatVector sumE = sumA;
            FloatVector sumF = sumA;
            FloatVector sumG = sumA;
            FloatVector sumH = sumA;
            for (int i = 0; i < size; i++) {
                FloatVector key = FloatVector.fromArray(FLOATS, keys, i * PAGE + group * WIDTH);
                sumA = key.fma(FloatVector.broadcast(FLOATS, queries[a + i]), sumA);
                sumB = key.fma(FloatVector.broadcast(FLOATS, queries[b + i]), sumB);
                sumC = key.fma(FloatVector.broadcast(FLOATS, queries[c + i]), sumC);
                sumD = key.fma(FloatVector.broadcast(FLOATS, queries[d + i]), sumD);
                sumE = key.fma(FloatVector.broadcast(FLOATS, queries[e + i]), sumE);
                sumF = key.fma(FloatVector.broadcast(FLOATS, queries[f + i]), sumF);
                sumG = key.fma(FloatVector.broadcast(FLOATS, queries[g + i]), sumG);
                sumH = key.fma(FloatVector.broadcast(FLOATS, queries[h + i]), sumH);
            }
            sumA.intoArray(scores, places[0] + group * WIDTH);
            sumB.intoArray(scores, places[1] + group * WIDTH);
            sumC.intoArray(scores, places[2] + group * WIDTH);
            sumD.intoArray(scores, places[3] + group * WIDTH);
            sumE.intoArray(scores, places[4] + group * WIDTH);
            sumF.intoArray(scores, places[5] + group * WIDTH);
            sumG.intoArray(scores, places[6] + group * WIDTH);
            sumH.intoArray(scores, places[7] + group * WIDTH);
        }
    }

    /** Turns a query's products into their exponentials; 0 where it sees nothing. Returns their sum, the sink's included. */
    private float softmax(AttentionBlock block, int i, int start, int at, int stride) {
        Op.Scores rule = block.rule();
        int from = block.first(i) - start;
        int to = block.end(i) - start;
        if (rule.softCap() == 0) {
            scale(scores, at, stride, rule.scale());
        } else {
            for (int p = at + from; p < at + to; p++) {
                scores[p] = ScalarOperations.score(scores[p], rule);
            }
        }
        Arrays.fill(scores, at, at + from, Float.NEGATIVE_INFINITY);
        Arrays.fill(scores, at + to, at + stride, Float.NEGATIVE_INFINITY);
        float max = max(scores, at, stride);
        float[] sinks = rule.sinks();
        int head = block.head(i);
        if (sinks != null) {
            max = Math.max(max, sinks[head]);
        }
        for (int group = 0; group < GROUPS; group++) {
            exponentials(scores, at + group * WIDTH, at + stride, max, lanes, group * WIDTH);
        }
        float sum = ReductionOrder.tree(lanes, 0);
        return sinks == null ? sum : sum + Exponential.exp(sinks[head] - max);
    }

    private static void scale(float[] scores, int at, int count, float scale) {
        for (int i = at; i < at + count; i += WIDTH) {
            FloatVector.fromArray(FLOATS, scores, i).mul(scale).intoArray(scores, i);
        }
    }

    private static float max(float[] scores, int at, int count) {
        FloatVector max = FloatVector.broadcast(FLOATS, Float.NEGATIVE_INFINITY);
        for (int i = at; i < at + count; i += WIDTH) {
            max = max.max(FloatVector.fromArray(FLOATS, scores, i));
        }
        return max.reduceLanes(VectorOperators.MAX);
    }

    private static void exponentials(float[] scores, int from, int end, float max, float[] lanes, int lane) {
        FloatVector sum = FloatVector.zero(FLOATS);
        for (int i = from; i < end; i += ReductionOrder.LANES) {
            FloatVector power = VectorExponential.exp(
                    FloatVector.fromArray(FLOATS, scores, i).sub(max));
            power.intoArray(scores, i);
            sum = sum.add(power);
        }
        sum.intoArray(lanes, lane);
    }

    /** out += scores of the page's positions from..to-1 times their values, in that order. */
    private static void addValues(
            float[] values, int size, int from, int to, float[] scores, int score, float[] out, int at) {
        int c = 0;
        for (; c + 4 * WIDTH <= size; c += 4 * WIDTH) {
            FloatVector a = FloatVector.fromArray(FLOATS, out, at + c);
            FloatVector b = FloatVector.fromArray(FLOATS, out, at + c + WIDTH);
            FloatVector d = FloatVector.fromArray(FLOATS, out, at + c + 2 * WIDTH);
            FloatVector e = FloatVector.fromArray(FLOATS, out, at + c + 3 * WIDTH);
            for (int p = from; p < to; p++) {
                FloatVector share = FloatVector.broadcast(FLOATS, scores[score + p]);
                int value = p * size + c;
                a = FloatVector.fromArray(FLOATS, values, value).fma(share, a);
                b = FloatVector.fromArray(FLOATS, values, value + WIDTH).fma(share, b);
                d = FloatVector.fromArray(FLOATS, values, value + 2 * WIDTH).fma(share, d);
                e = FloatVector.fromArray(FLOATS, values, value + 3 * WIDTH).fma(share, e);
            }
            a.intoArray(out, at + c);
            b.intoArray(out, at + c + WIDTH);
            d.intoArray(out, at + c + 2 * WIDTH);
            e.intoArray(out, at + c + 3 * WIDTH);
        }
        addRest(values, size, c, from, to, scores, score, out, at);
    }

    /** The same for two queries, so that a value is loaded once for both. */
    private static void addValues(
            float[] values,
            int size,
            int from,
            int to,
            float[] scores,
            int score,
            int nextScore,
            float[] out,
            int at,
            int next) {
        int c = 0;
        for (; c + 4 * WIDTH <= size; c += 4 * WIDTH) {
            FloatVector a = FloatVector.fromArray(FLOATS, out, at + c);
            FloatVector b = FloatVector.fromArray(FLOATS, out, at + c + WIDTH);
            FloatVector d = FloatVector.fromArray(FLOATS, out, at + c + 2 * WIDTH);
            FloatVector e = FloatVector.fromArray(FLOATS, out, at + c + 3 * WIDTH);
            FloatVector f = FloatVector.fromArray(FLOATS, out, next + c);
            FloatVector g = FloatVector.fromArray(FLOATS, out, next + c + WIDTH);
            FloatVector h = FloatVector.fromArray(FLOATS, out, next + c + 2 * WIDTH);
            FloatVector i = FloatVector.fromArray(FLOATS, out, next + c + 3 * WIDTH);
            for (int p = from; p < to; p++) {
                FloatVector share = FloatVector.broadcast(FLOATS, scores[score + p]);
                FloatVector nextShare = FloatVector.broadcast(FLOATS, scores[nextScore + p]);
                int place = p * size + c;
                FloatVector v = FloatVector.fromArray(FLOATS, values, place);
                a = v.fma(share, a);
                f = v.fma(nextShare, f);
                v = FloatVector.fromArray(FLOATS, values, place + WIDTH);
                b = v.fma(share, b);
                g = v.fma(nextShare, g);
                v = FloatVector.fromArray(FLOATS, values, place + 2 * WIDTH);
                d = v.fma(share, d);
                h = v.fma(nextShare, h);
                v = FloatVector.fromArray(FLOATS, values, place + 3 * WIDTH);
                e = v.fma(share, e);
                i = v.fma(nextShare, i);
            }
            a.intoArray(out, at + c);
            b.intoArray(out, at + c + WIDTH);
            d.intoArray(out, at + c + 2 * WIDTH);
            e.intoArray(out, at + c + 3 * WIDTH);
            f.intoArray(out, next + c);
            g.intoArray(out, next + c + WIDTH);
            h.intoArray(out, next + c + 2 * WIDTH);
            i.intoArray(out, next + c + 3 * WIDTH);
        }
        addRest(values, size, c, from, to, scores, score, out, at);
        addRest(values, size, c, from, to, scores, nextScore, out, next);
    }

    /** The same for the columns from c on. */
    private static void addRest(
            float[] values, int size, int c, int from, int to, float[] scores, int score, float[] out, int at) {
        for (; c + WIDTH <= size; c += WIDTH) {
            FloatVector sum = FloatVector.fromArray(FLOATS, out, at + c);
            for (int p = from; p < to; p++) {
                sum = FloatVector.fromArray(FLOATS, values, p * size + c)
                        .fma(FloatVector.broadcast(FLOATS, scores[score + p]), sum);
            }
            sum.intoArray(out, at + c);
        }
        for (; c < size; c++) {
            for (int p = from; p < to; p++) {
                out[at + c] = Math.fma(scores[score + p], values[p * size + c], out[at + c]);
            }
        }
    }

    private void loadKeys(HostSequence sequence, int layer, int kvHead, int position) {
        MemorySegment from = sequence.page(layer, position);
        long at = sequence.keysOffset(layer, kvHead);
        int size = sequence.headSize(layer);
        switch (sequence.shape().type()) {
            case F32 -> MemorySegment.copy(from, ValueLayout.JAVA_FLOAT, at, page, 0, PAGE * size);
            case F16 -> halves(from, at, page, PAGE * size);
            case Q8_0 -> {
                for (int c = 0; c < size; c += BLOCK) {
                    keyBlock(from, at + (long) c * PAGE + (long) c / BLOCK * PAGE * Short.BYTES, page, c * PAGE);
                }
            }
        }
    }

    private void loadValues(HostSequence sequence, int layer, int kvHead, int position) {
        MemorySegment from = sequence.page(layer, position);
        long at = sequence.valuesOffset(layer, kvHead);
        int size = sequence.headSize(layer);
        switch (sequence.shape().type()) {
            case F32 -> MemorySegment.copy(from, ValueLayout.JAVA_FLOAT, at, page, 0, PAGE * size);
            case F16 -> halves(from, at, page, PAGE * size);
            case Q8_0 -> valueBlocks(from, at, page, PAGE * size);
        }
    }

    private static void halves(MemorySegment from, long at, float[] to, int count) {
        for (int i = 0; i < count; i += WIDTH) {
            Lanes.halves(from, at + (long) i * Short.BYTES).intoArray(to, i);
        }
    }

    /** 16 scales, then 32 times 16 levels. */
    private static void keyBlock(MemorySegment from, long at, float[] to, int start) {
        for (int group = 0; group < GROUPS; group++) {
            FloatVector scale = Lanes.halves(from, at + (long) group * WIDTH * Short.BYTES);
            for (int c = 0; c < BLOCK; c++) {
                Lanes.signedBytes(from, at + (long) PAGE * Short.BYTES + (long) c * PAGE, group)
                        .mul(scale)
                        .intoArray(to, start + c * PAGE + group * WIDTH);
            }
        }
    }

    /** Scale and 32 levels, again and again. */
    private static void valueBlocks(MemorySegment from, long at, float[] to, int count) {
        for (int i = 0; i < count; i += ReductionOrder.LANES) {
            long block = at + (long) (i / BLOCK) * (Short.BYTES + BLOCK);
            float scale = Lanes.half(from, block);
            for (int group = 0; group < GROUPS; group++) {
                Lanes.signedBytes(from, block + Short.BYTES + i % BLOCK, group)
                        .mul(scale)
                        .intoArray(to, i + group * WIDTH);
            }
        }
    }
}
