/* The two products of latent and sparse attention, where many heads share each cached row. multiply.h includes this after attend.h and floats.h. */

/* Rows that stay in the cache while all heads pass them; heads, and vectors of 16 columns, whose sums fill the registers. */
#ifdef __AVX512F__
enum { SCORED_BAND = 16, SUMMED_BAND = 64, SUMMED_HEADS = 8, SUMMED_VECTORS = 2 };
#else
enum { SCORED_BAND = 16, SUMMED_BAND = 32, SUMMED_HEADS = 4, SUMMED_VECTORS = 1 };
#endif

INLINE const uint8_t *cached_at(int type, const struct cached_rows *r, int row, int c) {
    return (const uint8_t *)(uintptr_t)r->addresses[row] + (size_t)(r->column + c) * (type == F32 ? 4 : 2);
}

/* Prefetches columns from..to-1 of rows first..end-1, as far as there are any. A long context does not fit L2. */
INLINE void ask_rows(int type, const struct cached_rows *r, int first, int end, int from, int to) {
    for (int row = first; row < min_of(end, r->count); row++) {
        for (int c = from; c < to; c += type == F32 ? 16 : 32) {
            _mm_prefetch((const char *)cached_at(type, r, row, c), _MM_HINT_T1);
        }
    }
}

/* Scores rows first..end-1, two at a time, with count queries. */
INLINE void score_band(int type, int count, const struct cached_rows *r, int first, int end, const float *queries, float *scores) {
    for (int row = first; row < end; row += 2) {
        int other = row + 1 < end ? row + 1 : row;
        f16s lanes[2][FLOAT_TOKENS];
#pragma GCC unroll 6
        for (int h = 0; h < count; h++) {
            lanes[0][h] = lanes[1][h] = f_zero();
        }
        const uint8_t *values = cached_at(type, r, row, 0);
        size_t apart = (size_t)(r->addresses[other] - r->addresses[row]);
        for (int c = 0; c < r->size; c += 16, values += type == F32 ? 64 : 32) {
            add_columns(type, 2, count, values, apart, queries + c, r->size, lanes);
        }
#pragma GCC unroll 6
        for (int h = 0; h < count; h++) {
            scores[(size_t)h * r->stride + row] = f_tree(lanes[0][h]);
            scores[(size_t)h * r->stride + other] = f_tree(lanes[1][h]);
        }
    }
}

#ifdef __AVX512F__
/* Scores rows first..end-1, four at a time, with four queries. Their 16 sums go through the tree together. */
INLINE void score_band_by_fours(int type, const struct cached_rows *r, int first, int end, int head, const float *queries,
                                float *scores) {
    /* The groups of heads share the work of prefetching the next band. */
    int share = (r->size / (r->heads / 4) + 31) / 32 * 32, from = head / 4 * share;
    for (int row = first; row < end; row += 4) {
        ask_rows(type, r, row + SCORED_BAND, row + SCORED_BAND + 4, from, min_of(from + share, r->size));
        int rows = min_of(4, end - row);
        const uint8_t *keys[4];
        f16s lanes[16];
#pragma GCC unroll 16
        for (int i = 0; i < 16; i++) {
            keys[i % 4] = cached_at(type, r, row + min_of(i % 4, rows - 1), 0);
            lanes[i] = f_zero();
        }
        for (size_t c = 0, size = r->size; c < size; c += 16) {
            f16s of_row[4];
#pragma GCC unroll 4
            for (int i = 0; i < 4; i++) {
                of_row[i] = floats_at(type, keys[i] + c * (type == F32 ? 4 : 2));
            }
#pragma GCC unroll 4
            for (int h = 0; h < 4; h++) {
                f16s query = f_load(queries + h * size + c);
                __asm__("" : "+v"(query.v)); /* The compiler would load it once for each row. */
#pragma GCC unroll 4
                for (int i = 0; i < 4; i++) {
                    lanes[4 * h + i] = f_fma(of_row[i], query, lanes[4 * h + i]);
                }
            }
        }
        float sums[16];
        f_store(sums, f_trees(lanes));
#pragma GCC unroll 4
        for (int h = 0; h < 4; h++) {
            _mm_mask_storeu_ps(scores + (size_t)h * r->stride + row, (1 << rows) - 1, _mm_loadu_ps(sums + 4 * h));
        }
    }
}
#endif

INLINE void score_rows_of(int type, const struct cached_rows *r, const float *queries, float *scores) {
    for (int first = 0; first < r->count; first += SCORED_BAND) {
        int end = min_of(first + SCORED_BAND, r->count);
        size_t h = 0;
#ifdef __AVX512F__
        for (; h + 4 <= (size_t)r->heads; h += 4) {
            score_band_by_fours(type, r, first, end, h, queries + h * r->size, scores + h * r->stride);
        }
#endif
        for (size_t left; (left = r->heads - h) > 0;) {
            if (left >= FLOAT_TOKENS && left != FLOAT_TOKENS + 1) {
                score_band(type, FLOAT_TOKENS, r, first, end, queries + h * r->size, scores + h * r->stride);
                h += FLOAT_TOKENS;
            } else if (left >= 2) {
                score_band(type, 2, r, first, end, queries + h * r->size, scores + h * r->stride);
                h += 2;
            } else {
                score_band(type, 1, r, first, end, queries + h * r->size, scores + h * r->stride);
                h++;
            }
        }
    }
}

/* Adds some vectors of 16 columns, from c on, of rows first..end-1 to the sums of count heads. */
INLINE void sum_tile(int type, int count, int vectors, const struct cached_rows *r, int first, int end, int c, const float *shares,
                     float *out) {
    f16s sums[SUMMED_HEADS][SUMMED_VECTORS], values[SUMMED_VECTORS];
#pragma GCC unroll 16
    for (int i = 0; i < count * vectors; i++) {
        sums[i / vectors][i % vectors] = f_load(out + i / vectors * r->size + c + 16 * (i % vectors));
    }
    for (size_t row = first; row < (size_t)end; row++) {
#pragma GCC unroll 2
        for (int v = 0; v < vectors; v++) {
            values[v] = floats_at(type, cached_at(type, r, row, c + 16 * v));
        }
#pragma GCC unroll 16
        for (int i = 0; i < count * vectors; i++) {
            f16s *sum = &sums[i / vectors][i % vectors];
            *sum = f_fma(f_all(shares[(size_t)(i / vectors) * r->stride + row]), values[i % vectors], *sum);
        }
    }
#pragma GCC unroll 16
    for (int i = 0; i < count * vectors; i++) {
        f_store(out + i / vectors * r->size + c + 16 * (i % vectors), sums[i / vectors][i % vectors]);
    }
}

/* The same for all heads. */
INLINE void sum_band(int type, int vectors, const struct cached_rows *r, int first, int end, int c, const float *shares, float *out) {
    size_t h = 0;
    for (; h + SUMMED_HEADS <= (size_t)r->heads; h += SUMMED_HEADS) {
        sum_tile(type, SUMMED_HEADS, vectors, r, first, end, c, shares + h * r->stride, out + h * r->size);
    }
    for (; h + 2 <= (size_t)r->heads; h += 2) {
        sum_tile(type, 2, vectors, r, first, end, c, shares + h * r->stride, out + h * r->size);
    }
    if (h < (size_t)r->heads) {
        sum_tile(type, 1, vectors, r, first, end, c, shares + h * r->stride, out + h * r->size);
    }
}

INLINE void sum_rows_of(int type, const struct cached_rows *r, const float *shares, float *out) {
    for (int first = 0; first < r->count; first += SUMMED_BAND) {
        int end = min_of(first + SUMMED_BAND, r->count), c = 0;
        for (; c + 16 * SUMMED_VECTORS <= r->size; c += 16 * SUMMED_VECTORS) {
            ask_rows(type, r, end, end + SUMMED_BAND, c, c + 16 * SUMMED_VECTORS);
            sum_band(type, SUMMED_VECTORS, r, first, end, c, shares, out);
        }
        if (SUMMED_VECTORS > 1 && c < r->size) {
            sum_band(type, 1, r, first, end, c, shares, out);
        }
    }
}

static void multiply_cached(int sums, int halves, struct cached_rows r, const float *in, float *out) {
    if (sums) {
        halves ? sum_rows_of(F16, &r, in, out) : sum_rows_of(F32, &r, in, out);
    } else {
        halves ? score_rows_of(F16, &r, in, out) : score_rows_of(F32, &r, in, out);
    }
}
