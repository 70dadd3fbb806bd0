/* Int8Attention.java, to the bit; it explains the steps and the constants. multiply.h includes this after attend.h. */
#include "int8_products.h"

#define LOG2_E 1.44269504088896341f
#define LEAST_REACH 1e-30f
enum { QUERY_LEVELS = 127, WEIGHT_LEVELS = 248, HEADROOM = 32, LOWEST_POWER = -64 };

/* A softmax over some positions, with the weighted sums of their values. */
struct partial {
    float totals[16], reference, padding[15], sums[];
};

_Static_assert(sizeof(struct query) <= INT8_QUERY_BYTES && sizeof(struct partial) == INT8_PARTIAL_BYTES, "shoal_attend_bytes counts them");

/* A block's scratch. */
struct int8_block {
    int count, size;
    struct query *queries;
    float *anchors; /* (size / 16, RUN_PAGES, 16) */
    float *rotated; /* (count, size) */
    int8_t *levels; /* (count, size) */
};

INLINE size_t partial_floats(int size) { return sizeof(struct partial) / sizeof(float) + size; }
INLINE struct partial *partial_at(float *all, int size, size_t i) { return (struct partial *)(all + i * partial_floats(size)); }

INLINE f16s f_exp2(f16s x) {
    x = f_max(f_all(LOWEST_POWER), x);
    f16s rounded = f_add(x, f_all(ROUND + 127)), r = f_sub(x, f_sub(rounded, f_all(ROUND + 127)));
    f16s p = f_fma(f_fma(f_fma(f_all(0.05500893f), r, f_all(0.24221097f)), r, f_all(0.69328293f)), r, f_all(1.0f));
    return f_mul(p, f_of_bits(i_shift_left(i_of_bits(rounded), 23)));
}

/* The greatest of some magnitudes. Their bits are compared, so that what is no number wins. */
INLINE float reach_of(i16s magnitudes) {
    return f_first(f_of_bits(i_all(i_highest(i_max(magnitudes, i_of_bits(f_all(LEAST_REACH)))))));
}

INLINE __m128i rounded_bytes(f16s x, float inverse, int less) {
    return bytes_of(i_sub(i_of_bits(f_fma(x, f_all(inverse), f_all(ROUND))), i_of_bits(f_all(ROUND + less))));
}

INLINE void butterflies(const float *restrict in, float *restrict sums, float *restrict differences, size_t count) {
    for (size_t i = 0; i < count; i++) {
        sums[i] = in[2 * i] + in[2 * i + 1];
        differences[i] = in[2 * i] - in[2 * i + 1];
    }
}

/* Int8Page.rotate, for an even size. It returns one half of scratch, which has 2 * size floats. */
INLINE float *rotate(const float *in, int size, float *scratch) {
    float *out = scratch;
    for (int step = 0; 1 << step < (size & -size); step++) {
        out = scratch + step % 2 * size;
        butterflies(in, out, out + size / 2, size / 2);
        in = out;
    }
    return out;
}

static void quantise_query(const struct attention *a, const struct int8_block *b, int i) {
    int size = b->size, gain = size & -size, sum = 0;
    const float *in = rotate(a->queries + query_offset(a, i), size, b->anchors);
    float *rotated = b->rotated + i * size;
    i16s most = i_all(0);
    for (int c = 0; c < size; c += 16) {
        f16s x = f_mul(f_load(in + c), f_all(a->scale * LOG2_E / gain));
        f_store(rotated + c, x);
        most = i_max(most, i_max(i_of_bits(f_magnitude(x)), i_of_bits(f_magnitude(f_pair_sums(x)))));
    }
    float reach = reach_of(most);
    int8_t *levels = b->levels + i * size;
    for (int c = 0; c < size; c += 16) {
        _mm_storeu_si128((__m128i *)(levels + c), rounded_bytes(f_load(rotated + c), QUERY_LEVELS / reach, 0));
    }
    for (int c = 0; c < size; c++) {
        sum += levels[c];
    }
    struct query *q = b->queries + i;
    q->scale = reach * (1.0f / QUERY_LEVELS);
    q->offset = BOTH_SIGNED ? 0 : -128 * sum;
    q->first = first_seen(a, i);
    q->end = end_seen(a, i);
}

static void raise_reference(struct partial *p, int size, float reference) {
    f16s factor = f_exp2(f_all(p->reference - reference));
    p->reference = reference;
    f_store(p->totals, f_mul(f_load(p->totals), factor));
    for (int c = 0; c < size; c += 16) {
        f_store(p->sums + c, f_mul(f_load(p->sums + c), factor));
    }
}

/* x at the positions of a page that the query sees, and otherwise hidden. */
INLINE f16s where_seen(const struct query *q, int start, f16s x, float hidden) {
    static const float slots[PAGE] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15};
    x = f_where_less(f_load(slots), f_all(q->end - start), x, f_all(hidden));
    return f_where_less(f_load(slots), f_all(q->first - start), f_all(hidden), x);
}

/* Turns a query's scores into its weights. */
INLINE void weigh(int sees_all, int size, int start, const struct run *values, struct query *q, struct partial *partial) {
    f16s x[RUN_PAGES], totals;
#pragma GCC unroll 4
    for (int p = 0; p < RUN_PAGES; p++) {
        if (!sees_all) {
            f_store(q->scores + PAGE * p, where_seen(q, start + PAGE * p, f_load(q->scores + PAGE * p), -__builtin_inff()));
        }
        x[p] = f_load(q->scores + PAGE * p);
    }
    float highest = f_highest(f_max(f_max(x[0], x[1]), f_max(x[2], x[3])));
    if (__builtin_expect(highest - partial->reference > HEADROOM, 0)) {
        raise_reference(partial, size, highest);
    }
    totals = f_load(partial->totals);
#pragma GCC unroll 4
    for (int p = 0; p < RUN_PAGES; p++) {
        f16s share = f_exp2(f_sub(f_load(q->scores + PAGE * p), f_all(partial->reference)));
        x[p] = f_mul(share, f_load(values->pages[p] + PAGE * size));
        totals = f_add(totals, sees_all ? share : where_seen(q, start + PAGE * p, share, 0));
        x[p] = sees_all ? x[p] : where_seen(q, start + PAGE * p, x[p], 0);
    }
    f_store(partial->totals, totals);
    float reach = reach_of(i_of_bits(f_pair_sums(f_add(f_add(x[0], x[1]), f_add(x[2], x[3])))));
    q->weight_scale = reach * (1.0f / WEIGHT_LEVELS);
#pragma GCC unroll 4
    for (int p = 0; p < RUN_PAGES; p++) {
        __m128i levels = rounded_bytes(x[p], WEIGHT_LEVELS / reach, 128);
        _mm_storeu_si128((__m128i *)q->weights + p, BOTH_SIGNED ? levels : _mm_xor_si128(levels, _mm_set1_epi8(-128)));
    }
}

/*
 * The nearest page stands in for one that no query sees, since that may not exist. A ninth of the prefetches is left to the anchors and the
 * weights, so that the memory does not rest between the products.
 */
INLINE struct run run_at(const struct attention *a, const struct int8_block *b, int start, int64_t offset, int bytes) {
    int first = b->queries[0].first / PAGE, last = (b->queries[b->count - 1].end - 1) / PAGE;
    struct run r = {.pace = bytes * PACE_UNIT / (b->count * b->size * 9 / 32)};
    for (int p = 0; p < RUN_PAGES; p++) {
        r.pages[p] = page_at(a, max_of(0, min_of(start / PAGE + p, last) - first)) + offset;
        r.next[p] = page_at(a, min_of(start / PAGE + RUNS_AHEAD * RUN_PAGES + p, last) - first) + offset;
    }
    return r;
}

static __attribute__((noinline)) void score_int8_run(const struct attention *a, const struct int8_block *b, int start) {
    int size = b->size, count = b->count, i = 0;
    struct run keys = run_at(a, b, start, a->keys, PAGE * size + 64 + size);
    for (int p = 0; p < RUN_PAGES; p++) {
        for (int c = 0; c < size; c += 16) {
            f_store(b->anchors + c * RUN_PAGES + 16 * p, f_of_signed(load16(keys.pages[p] + PAGE * size + 64 + c)));
        }
        ask_next(&keys, count * size / 32 / RUN_PAGES);
    }
    for (; INT_SUMS == 16 && i + 4 <= count; i += 4) {
        score_anchors(4, size, b->anchors, b->rotated + i * size, b->queries + i);
    }
    for (; i < count; i++) {
        score_anchors(1, size, b->anchors, b->rotated + i * size, b->queries + i);
    }
    for (i = 0; i + SCORED_QUERIES <= count; i += SCORED_QUERIES) {
        score_keys(SCORED_QUERIES, size, &keys, b->levels + i * size, b->queries + i);
    }
    for (; i < count; i++) {
        score_keys(1, size, &keys, b->levels + i * size, b->queries + i);
    }
    f16s cap = f_all(a->cap * LOG2_E);
    for (i = 0; i < count * RUN_PAGES && a->cap != 0; i++) {
        float *scores = b->queries[i / RUN_PAGES].scores + i % RUN_PAGES * PAGE;
        f_store(scores, f_mul(cap, f_tanh(f_div(f_load(scores), cap))));
    }
}

static __attribute__((noinline)) void sum_int8_run(const struct attention *a, const struct int8_block *b, int start, float *partials) {
    int size = b->size, count = b->count, i;
    struct run values = run_at(a, b, start, a->values, PAGE * size + 64);
    for (i = 0; i < count; i++) {
        struct query *q = b->queries + i;
        ask_next(&values, size / 32);
        if (q->first <= start && start + RUN <= q->end) {
            weigh(1, size, start, &values, q, partial_at(partials, size, i));
        } else {
            weigh(0, size, start, &values, q, partial_at(partials, size, i));
        }
    }
    for (i = 0; i + SUMMED_QUERIES <= count; i += SUMMED_QUERIES) {
        sum_values(SUMMED_QUERIES, size, &values, b->queries + i, partial_at(partials, size, i)->sums, partial_floats(size));
    }
    for (; SUMMED_QUERIES > 1 && i < count; i++) {
        sum_values(1, size, &values, b->queries + i, partial_at(partials, size, i)->sums, 0);
    }
}

static void clear_partials(const struct int8_block *b, float *partials) {
    memset(partials, 0, sizeof(float) * b->count * partial_floats(b->size));
    for (int i = 0; i < b->count; i++) {
        partial_at(partials, b->size, i)->reference = -__builtin_inff();
    }
}

static void attend_segment(const struct attention *a, const struct int8_block *b, int segment, float *partials) {
    clear_partials(b, partials);
    int end = min_of((segment + 1) * INT8_SEGMENT, b->queries[b->count - 1].end);
    for (int start = max_of(segment * INT8_SEGMENT, b->queries[0].first / RUN * RUN); start < end; start += RUN) {
        score_int8_run(a, b, start);
        sum_int8_run(a, b, start, partials);
    }
}

static void merge(struct partial *whole, const struct partial *part, int size) {
    if (part->reference > whole->reference) {
        raise_reference(whole, size, part->reference);
    }
    f16s factor = f_exp2(f_all(part->reference - whole->reference));
    f_store(whole->totals, f_fma(f_load(part->totals), factor, f_load(whole->totals)));
    for (int c = 0; c < size; c += 16) {
        f_store(whole->sums + c, f_fma(f_load(part->sums + c), factor, f_load(whole->sums + c)));
    }
}

static void attend_int8(const struct attention *a, float *scratch) {
    int count = a->rows * a->heads, size = a->size;
    struct int8_block b = {.count = count, .size = size, .queries = (struct query *)scratch};
    size_t floats = count * partial_floats(size);
    float *wholes = (float *)(b.queries + count), *parts = wholes + floats;
    b.anchors = parts + floats;
    b.rotated = b.anchors + RUN_PAGES * size;
    b.levels = (int8_t *)(b.rotated + count * size);
    for (int i = 0; i < count && a->phase != ATTEND_MERGE; i++) {
        quantise_query(a, &b, i);
    }
    int first = first_seen(a, 0) / INT8_SEGMENT;
    if (a->phase == ATTEND_SEGMENTS) {
        for (int i = a->from; i < a->to; i++) {
            attend_segment(a, &b, first + i, a->shared + i * floats);
        }
        return;
    }
    clear_partials(&b, wholes);
    for (int i = 0; i < count && a->sinks != NULL; i++) {
        partial_at(wholes, size, i)->reference = a->sinks[i % a->heads] * LOG2_E;
        partial_at(wholes, size, i)->totals[0] = 1;
    }
    for (int segment = first; segment * INT8_SEGMENT < end_seen(a, count - 1); segment++) {
        if (a->phase == ATTEND_MERGE) {
            parts = a->shared + (segment - first) * floats;
        } else {
            attend_segment(a, &b, segment, parts);
        }
        for (int i = 0; i < count; i++) {
            if (first_seen(a, i) < (segment + 1) * INT8_SEGMENT && segment * INT8_SEGMENT < end_seen(a, i)) {
                merge(partial_at(wholes, size, i), partial_at(parts, size, i), size);
            }
        }
    }
    for (int i = 0; i < count; i++) {
        const struct partial *whole = partial_at(wholes, size, i);
        f16s inverse = f_all(1.0f / f_tree(f_load(whole->totals)));
        for (int c = 0; c < size; c += 16) {
            f_store(a->out + query_offset(a, i) + c, f_fma(f_load(whole->sums + c), inverse, f_zero()));
        }
    }
}
