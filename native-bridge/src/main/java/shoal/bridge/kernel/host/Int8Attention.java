package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.Int8Page;
import shoal.bridge.kernel.ReductionOrder;

/**
 * Attention over {@link Int8Page}s, with both products in integers (docs/adr/0074). This class defines the bits, and attend_int8.h follows it.
 *
 * <p>A query passes the positions in runs, and its weights in a run share a scale. Each segment has a softmax of its own, so that threads can
 * share one query's work. Runs and segments count from position 0, so neither chunks nor threads change a bit.
 *
 * <p>An instance is one thread's scratch space, which only grows.
 */
public final class Int8Attention {
    public static final int SEGMENT = 512;

    private static final int PAGE = CacheShape.PAGE_POSITIONS;
    private static final int RUN = LevelProducts.RUN;
    private static final int TOGETHER = LevelProducts.TOGETHER;

    /** AVX2 adds two neighbouring products in 16 bits, so this bounds the sum of two levels too. Rounded, 128 * 255 fits. */
    private static final float QUERY_LEVELS = 127;

    /** Bounds the sum of two neighbouring positions' weights in all pages of a run, which AVX2 adds in 16 bits. Eight equal ones are exact. */
    private static final float WEIGHT_LEVELS = 248;

    /** A score may pass the reference by so much before the sums are scaled anew. */
    private static final float HEADROOM = 32;

    private static final class Query {
        final float[] rotated = new float[Int8Page.LARGEST_HEAD];
        final float[] levels = new float[Int8Page.LARGEST_HEAD];
        final float[] weights = new float[RUN];
        final PartialSoftmax segment = new PartialSoftmax();
        final PartialSoftmax whole = new PartialSoftmax();
        float scale;
        float weightScale;
        int first;
        int end;

        boolean sees(int start, int positions) {
            return first < start + positions && start < end;
        }
    }

    private final LevelProducts products;
    private final List<Query> known = new ArrayList<>();
    private final List<Query> seeing = new ArrayList<>();
    private final float[] row = new float[Int8Page.LARGEST_HEAD];
    private final float[] anchors = new float[RUN / PAGE * Int8Page.LARGEST_HEAD];
    private final float[] lanes = new float[ReductionOrder.LANES];
    private final float[] scales = new float[RUN];
    private final float[] multiples = new float[RUN];
    private final float[][] factors = new float[TOGETHER][];
    private final float[][] results = new float[TOGETHER][];
    private final float[][] values = new float[TOGETHER][Int8Page.LARGEST_HEAD];
    private float[] levels = new float[0];
    private int size;

    public Int8Attention(LevelProducts products) {
        this.products = products;
    }

    public void attend(AttentionBlock block) {
        size = block.sequence().headSize(block.layer());
        if (levels.length < RUN * size) {
            levels = new float[RUN * size];
        }
        while (known.size() < block.count()) {
            known.add(new Query());
        }
        List<Query> queries = known.subList(0, block.count());
        for (int i = 0; i < queries.size(); i++) {
            begin(queries.get(i), block, i);
        }
        int first = queries.getFirst().first / PAGE * PAGE;
        int end = queries.getLast().end;
        for (int start = first / RUN * RUN; start < end; start += RUN) {
            for (int page = Math.max(first, start); page < Math.min(end, start + RUN); page += PAGE) {
                loadKeys(block, page);
            }
            seeing.clear();
            for (Query query : queries) {
                if (query.sees(start, RUN)) {
                    seeing.add(query);
                }
            }
            for (int i = 0; i < seeing.size(); i += TOGETHER) {
                score(i, Math.min(TOGETHER, seeing.size() - i), block.rule().softCap() * Exponential.LOG2_E);
            }
            for (int page = Math.max(first, start); page < Math.min(end, start + RUN); page += PAGE) {
                loadValues(block, page);
            }
            for (int i = 0; i < seeing.size(); i += TOGETHER) {
                addRun(i, Math.min(TOGETHER, seeing.size() - i), start);
            }
        }
        for (int i = 0; i < queries.size(); i++) {
            queries.get(i).whole.finish(block.out(), block.offset(i));
        }
    }

    /** Quantises a query. It takes on all constant factors, so that a score is an exponent of 2. */
    private void begin(Query query, AttentionBlock block, int i) {
        float[] rotated = query.rotated;
        Int8Page.rotate(block.queries(), block.offset(i), size, rotated, row);
        float factor = block.rule().scale() * Exponential.LOG2_E / Integer.lowestOneBit(size);
        for (int c = 0; c < size; c += 2) {
            rotated[c] *= factor;
            rotated[c + 1] *= factor;
            row[c / 2] = rotated[c] + rotated[c + 1];
        }
        float reach = Math.max(Int8Page.reach(rotated, 0, size), Int8Page.reach(row, 0, size / 2));
        for (int c = 0; c < size; c++) {
            query.levels[c] = (float) Int8Page.level(rotated[c], QUERY_LEVELS / reach);
        }
        query.scale = reach * (1 / QUERY_LEVELS);
        query.first = block.first(i);
        query.end = block.end(i);
        query.segment.clear(size);
        query.whole.clear(size);
        float[] sinks = block.rule().sinks();
        if (sinks != null) {
            query.whole.reference = sinks[block.head(i)] * Exponential.LOG2_E;
            query.whole.totals[0] = 1;
        }
    }

    private void loadKeys(AttentionBlock block, int position) {
        MemorySegment page = block.sequence().page(block.layer(), position);
        long at = block.sequence().keysOffset(block.layer(), block.kvHead());
        int inRun = position % RUN;
        products.unpack(page, at, size, PAGE, true, levels, inRun, RUN);
        Int8Page.loadAnchor(page, at, size, anchors, inRun / PAGE * size);
        for (int slot = 0; slot < PAGE; slot++) {
            int factors = Int8Page.factors(page, at, size, slot);
            scales[inRun + slot] = Int8Page.keyScale(factors);
            multiples[inRun + slot] = Int8Page.multiple(factors);
        }
    }

    private void loadValues(AttentionBlock block, int position) {
        MemorySegment page = block.sequence().page(block.layer(), position);
        long at = block.sequence().valuesOffset(block.layer(), block.kvHead());
        products.unpack(page, at, PAGE, size, false, levels, position % RUN * size, size);
        for (int slot = 0; slot < PAGE; slot++) {
            scales[position % RUN + slot] = Int8Page.valueScale(page, at, size, slot);
        }
    }

    /** Leaves each query's scores of the run in its weights. */
    private void score(int first, int count, float cap) {
        for (int i = 0; i < count; i++) {
            factors[i] = seeing.get(first + i).levels;
            results[i] = seeing.get(first + i).weights;
        }
        multiply(count, size, RUN, results);
        for (int i = 0; i < count; i++) {
            Query query = seeing.get(first + i);
            float[] scores = query.weights;
            for (int page = 0; page < RUN / PAGE; page++) {
                // The anchors meet the query before its rounding, since they may be far larger than the rest of a key.
                float ofAnchor = products.dot(query.rotated, anchors, page * size, size, lanes);
                products.score(scores, page * PAGE, query.scale, scales, ofAnchor, multiples);
            }
            for (int p = 0; p < RUN && cap != 0; p++) {
                scores[p] = cap * Exponential.tanh(scores[p] / cap);
            }
        }
    }

    private void addRun(int first, int count, int start) {
        for (int i = 0; i < count; i++) {
            weigh(seeing.get(first + i), start);
            factors[i] = seeing.get(first + i).weights;
        }
        multiply(count, RUN, size, values);
        for (int i = 0; i < count; i++) {
            Query query = seeing.get(first + i);
            query.segment.addValues(values[i], query.weightScale);
            if ((start + RUN) % SEGMENT == 0 || start + RUN >= query.end) {
                query.whole.merge(query.segment);
                query.segment.clear(size);
            }
        }
    }

    /** The first factors times the run's levels. */
    private void multiply(int count, int rows, int columns, float[][] out) {
        if (count == TOGETHER) {
            products.multiply(factors, levels, rows, columns, out);
            return;
        }
        for (int i = 0; i < count; i++) {
            products.multiply(factors[i], levels, rows, columns, out[i]);
        }
    }

    /** Turns a query's scores into the levels of its weights. A weight is a position's share times its value's scale. */
    private void weigh(Query query, int start) {
        float[] weights = query.weights;
        PartialSoftmax softmax = query.segment;
        int from = Math.max(0, query.first - start);
        int to = Math.min(RUN, query.end - start);
        float highest = products.highest(weights, from, to);
        if (highest - softmax.reference > HEADROOM) {
            softmax.raiseReference(highest);
        }
        products.weigh(weights, from, to, softmax.reference, scales, softmax.totals);
        for (int slot = 0; slot < PAGE; slot += 2) {
            lanes[slot / 2] = inAllPages(weights, slot) + inAllPages(weights, slot + 1);
        }
        float reach = Int8Page.reach(lanes, 0, PAGE / 2);
        products.quantise(weights, WEIGHT_LEVELS / reach);
        query.weightScale = reach * (1 / WEIGHT_LEVELS);
    }

    private static float inAllPages(float[] weights, int slot) {
        return (weights[slot] + weights[PAGE + slot]) + (weights[2 * PAGE + slot] + weights[3 * PAGE + slot]);
    }
}
