/* The two products of latent and sparse attention, where many heads share each cached row. multiply.h includes this after floats.h. */

/* Rows that stay in the cache while all heads pass them, and heads whose sums fill the registers. */
#ifdef __AVX512F__
enum { SCORED_BAND = 16, SUMMED_BAND = 32, SUMMED_HEADS = 8 };
#else
enum { SCORED_BAND = 16, SUMMED_BAND = 32, SUMMED_HEADS = 4 };
#endif

INLINE const uint8_t *cached_at(int type, const struct cached_rows *r, int row, int c) {
    return (const uint8_t *)(uintptr_t)r->addresses[row] + (size_t)(r->column + c) * (type == F32 ? 4 : 2);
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

INLINE void score_rows_of(int type, const struct cached_rows *r, const float *queries, float *scores) {
    for (int first = 0; first < r->count; first += SCORED_BAND) {
        int end = first + SCORED_BAND < r->count ? first + SCORED_BAND : r->count;
        for (size_t h = 0, left; (left = r->heads - h) > 0;) {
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

/* Adds 16 columns, from c on, of rows first..end-1 to the sums of count heads. */
INLINE void sum_band(int type, int count, const struct cached_rows *r, int first, int end, int c, const float *shares, float *out) {
    f16s sums[SUMMED_HEADS];
#pragma GCC unroll 8
    for (int h = 0; h < count; h++) {
        sums[h] = f_load(out + h * r->size + c);
    }
    for (int row = first; row < end; row++) {
        f16s values = floats_at(type, cached_at(type, r, row, c));
#pragma GCC unroll 8
        for (int h = 0; h < count; h++) {
            sums[h] = f_fma(f_all(shares[(size_t)h * r->stride + row]), values, sums[h]);
        }
    }
#pragma GCC unroll 8
    for (int h = 0; h < count; h++) {
        f_store(out + h * r->size + c, sums[h]);
    }
}

INLINE void sum_rows_of(int type, const struct cached_rows *r, const float *shares, float *out) {
    for (int first = 0; first < r->count; first += SUMMED_BAND) {
        int end = first + SUMMED_BAND < r->count ? first + SUMMED_BAND : r->count;
        for (int c = 0; c < r->size; c += 16) {
            size_t h = 0;
            for (; h + SUMMED_HEADS <= (size_t)r->heads; h += SUMMED_HEADS) {
                sum_band(type, SUMMED_HEADS, r, first, end, c, shares + h * r->stride, out + h * r->size);
            }
            for (; h < (size_t)r->heads; h++) {
                sum_band(type, 1, r, first, end, c, shares + h * r->stride, out + h * r->size);
            }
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
