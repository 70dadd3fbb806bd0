/* The two products of attention over an int8 cache, for one run of pages. Int8Page.java has the layout. attend_int8.h includes this. */

/* Queries of a tile, and its sums of 16 lanes. With 16 registers, values are multiplied straight from memory, for one query at a time. */
#if defined(__AVX512F__)
enum { SCORED_QUERIES = 4, SUMMED_QUERIES = 4, INT_SUMS = 16 };
#elif defined(__aarch64__)
enum { SCORED_QUERIES = 4, SUMMED_QUERIES = 4, INT_SUMS = 4 };
#else
enum { SCORED_QUERIES = 2, SUMMED_QUERIES = 1, INT_SUMS = 4 };
#endif

/* The keys or the values of one head in a run, and those of a later run, which are prefetched evenly while these are in work. */
struct run {
    const uint8_t *pages[RUN_PAGES], *next[RUN_PAGES];
    int asked, due, pace; /* in 1/PACE_UNIT bytes of each page; pace: for 16 lanes of 16 products */
};

enum { PACE_UNIT = 256, RUNS_AHEAD = 2 };

INLINE void ask_next(struct run *r, int work) {
    for (r->due += r->pace * work; r->asked < r->due; r->asked += 64 * PACE_UNIT) {
#pragma GCC unroll 4
        for (int p = 0; p < RUN_PAGES; p++) {
            _mm_prefetch((const char *)r->next[p] + (unsigned)r->asked / PACE_UNIT, _MM_HINT_T1);
        }
    }
}

INLINE i16s four_bytes_everywhere(const void *p) {
    int32_t four;
    memcpy(&four, p, sizeof four);
    return i_all(four);
}

/* x86 multiplies unsigned bytes by signed ones. ARM takes both signed, so there the first factor is less by 128. */
#ifdef __aarch64__
enum { BOTH_SIGNED = 1 };
#else
enum { BOTH_SIGNED = 0 };
#endif

/* In each lane: sum + the products of count times four bytes. Without VNNI, the first two and the last two of all must add up in 16 bits. */
INLINE i16s add_products(i16s sum, int count, const i16s *first, const i16s *second) {
#if SPLIT_SIGNS
    i16s narrow = {sums_of_two(first[0].a, second[0].a), sums_of_two(first[0].b, second[0].b)};
#pragma GCC unroll 4
    for (int i = 1; i < count; i++) {
        narrow = (i16s){add_in_16(narrow.a, sums_of_two(first[i].a, second[i].a)), add_in_16(narrow.b, sums_of_two(first[i].b, second[i].b))};
    }
    return (i16s){now(_mm256_add_epi32(sum.a, widened(narrow.a))), now(_mm256_add_epi32(sum.b, widened(narrow.b)))};
#else
#pragma GCC unroll 4
    for (int i = 0; i < count; i++) {
#ifdef __AVX512F__
        sum.v = _mm512_dpbusd_epi32(sum.v, first[i].v, second[i].v);
#else
        sum = (i16s){dot4(sum.a, first[i].a, second[i].a), dot4(sum.b, first[i].b, second[i].b)};
#endif
    }
    return sum;
#endif
}

/* What a query has beside its rows of a head's size. */
struct query {
    float scores[RUN];
    uint8_t weights[RUN];
    float of_anchors[RUN_PAGES], scale, weight_scale;
    int offset;      /* takes back the 128 that the keys' levels have too much */
    int first, end;  /* the positions that it sees */
} __attribute__((aligned(64)));

/* The products of count rotated queries with the run's anchors. */
INLINE void score_anchors(int count, int size, const float *anchors, const float *rotated, struct query *q) {
    f16s lanes[16];
#pragma GCC unroll 16
    for (int i = 0; i < count * RUN_PAGES; i++) {
        lanes[i] = f_zero();
    }
    for (int c = 0; c < size; c += 16) {
#pragma GCC unroll 16
        for (int i = 0; i < count * RUN_PAGES; i++) {
            lanes[i] = f_fma(f_load(anchors + c * RUN_PAGES + 16 * (i % RUN_PAGES)), f_load(rotated + i / RUN_PAGES * size + c), lanes[i]);
        }
    }
#ifdef __AVX512F__
    if (count == 4) {
        float sums[16];
        f_store(sums, f_trees(lanes));
        for (int t = 0; t < count; t++) {
            memcpy(q[t].of_anchors, sums + t * RUN_PAGES, sizeof q->of_anchors);
        }
        return;
    }
#endif
#pragma GCC unroll 16
    for (int i = 0; i < count * RUN_PAGES; i++) {
        q[i / RUN_PAGES].of_anchors[i % RUN_PAGES] = f_tree(lanes[i]);
    }
}

/* The scores of count queries. levels: (count, size). */
INLINE void score_keys(int count, size_t size, struct run *r, const int8_t *levels, struct query *q) {
    const int pages = min_of(RUN_PAGES, INT_SUMS / count);
    for (int page = 0; page < RUN_PAGES; page += pages) {
        i16s sums[INT_SUMS];
#pragma GCC unroll 16
        for (int i = 0; i < pages * count; i++) {
            sums[i] = i_all(q[i % count].offset);
        }
        for (size_t c = 0; c < size; c += 32) {
            ask_next(r, 2 * pages * count);
#pragma GCC unroll 8
            for (size_t j = 0; j < 32; j += 4) {
#pragma GCC unroll 16
                for (int i = 0; i < pages * count; i++) {
                    i16s keys = i_load(r->pages[page + i / count] + PAGE * (c + j)), query = four_bytes_everywhere(levels + i % count * size + c + j);
                    keys = BOTH_SIGNED ? i_xor(keys, i_all_bytes(128)) : keys;
                    sums[i] = add_products(sums[i], 1, &keys, &query);
                }
            }
        }
#pragma GCC unroll 16
        for (int i = 0; i < pages * count; i++) {
            int p = page + i / count;
            i16s factors = i_load(r->pages[p] + PAGE * size);
            f16s along = f_mul(f_of_bits(i_shift_left(factors, 16)), f_all(q[i % count].of_anchors[p]));
            f16s scales = f_of_bits(i_and(factors, i_all(-65536)));
            f_store(q[i % count].scores + PAGE * p, f_fma(f_mul(f_of(sums[i]), f_all(q[i % count].scale)), scales, along));
        }
    }
}

/* Adds the weighted values to some vectors of 16 columns, from c on, of count queries' sums. Those lie stride floats apart. */
INLINE void sum_columns(int count, int vectors, size_t size, size_t c, struct run *r, const struct query *q, float *out, size_t stride) {
    i16s sums[INT_SUMS], excess[4], less[RUN_PAGES];
#pragma GCC unroll 16
    for (int i = 0; i < max_of(4, vectors * count); i++) {
        sums[i] = excess[i % 4] = i_all(0);
        less[i % 4] = i_all_bytes(-128);
    }
#pragma GCC unroll 1
    for (size_t slot = 0; slot < PAGE; slot += 4) {
        ask_next(r, vectors * count);
#pragma GCC unroll 16
        for (int i = 0; i < vectors * count; i++) {
            i16s weights[RUN_PAGES], values[RUN_PAGES];
#pragma GCC unroll 4
            for (int p = 0; p < RUN_PAGES; p++) {
                weights[p] = four_bytes_everywhere(q[i % count].weights + PAGE * p + slot);
                values[p] = i_load(r->pages[p] + slot * size + 4 * c + 64 * (i / count));
            }
            sums[i] = add_products(sums[i], RUN_PAGES, weights, values);
            if (BOTH_SIGNED && i % count == 0) {
                excess[i / count] = add_products(excess[i / count], RUN_PAGES, less, values);
            }
        }
    }
#pragma GCC unroll 16
    for (int i = 0; i < vectors * count; i++) {
        float *at = out + i % count * stride + c + 16 * (i / count);
        f_store(at, f_fma(f_of(i_sub(sums[i], excess[i / count])), f_all(q[i % count].weight_scale), f_load(at)));
    }
}

INLINE void sum_values(int count, int size, struct run *r, const struct query *q, float *out, size_t stride) {
    int c = 0, vectors = min_of(4, INT_SUMS / count);
    for (; c + 16 * vectors <= size; c += 16 * vectors) {
        sum_columns(count, vectors, size, c, r, q, out, stride);
    }
    if (vectors > 2 && c < size) {
        sum_columns(count, 2, size, c, r, q, out, stride);
    }
}
