/*
 * Small batches: blocks in lanes. Eight blocks of a row are unpacked once, and stay in registers while all tokens pass; no sum crosses
 * lanes before the row ends. A band of rows takes the same strips one after another, so these are in L1 however long the rows are.
 * See docs/adr/0057. multiply.h includes this file.
 */
#include "band_lanes.h"
#include "band_weights.h"
#include "i8mm.h"

/* Each row of a band prefetches so many bytes ahead. */
enum { BAND_AHEAD = 768 };

/* Rows that are unpacked before the tokens pass. */
enum { ROWS_TOGETHER = I8MM ? 2 : 1 };

/* Two numbers that fit 16 bits, in each lane. */
INLINE __m256i paired(__m256i low, __m256i high) { return _mm256_or_si256(masked(low, 0xffff), _mm256_slli_epi32(high, 16)); }

/* Eight blocks as each token needs them. */
struct unpacked {
    __m256i levels[8];
    __m256i halves[2];    /* the integer scale of each half, as sum_of_products takes it */
    __m256i bias, factor; /* for a strip's half_sums: what takes band_zero away, and Q2_K's factors of the constant */
    __m256 scale, constant;
};

INLINE void unpack(int type, const uint8_t *p, const struct coded *c, struct unpacked *u) {
    struct eight_scales s =
        is_coded(type) ? (struct eight_scales){.scale = c->scale, .halves = {c->halves[0], c->halves[1]}} : eight_scales_at(type, p);
    if (I8MM) {
        levels_by_block(type, p, c, u->levels);
    } else if (is_coded(type)) {
        coded_band_levels(type, p, c, u->levels);
    } else {
        band_levels(type, p, u->levels);
    }
    u->scale = s.scale;
    u->constant = has_constant(type) ? s.constant : _mm256_setzero_ps();
    u->bias = _mm256_set1_epi32(0x10001 * band_zero(type));
    if (has_halves(type)) {
        u->bias = _mm256_slli_epi16(paired(s.halves[0], s.halves[1]), band_zero(type) ? bias_shift(type) : 0);
        u->halves[0] = SPLIT_SIGNS ? paired(s.halves[0], s.halves[0]) : s.halves[0];
        u->halves[1] = SPLIT_SIGNS ? paired(s.halves[1], s.halves[1]) : s.halves[1];
    }
    if (type == Q2_K) {
        u->factor = paired(s.factors[0], s.factors[1]);
    }
}

/* Unpacks the next of a row's `left` blocks. The last strip reads on into the next row, but not from end on. Those lanes add -0. */
INLINE void unpack_strip(int type, const uint8_t *at, const uint8_t *end, int left, const struct coded *c, struct unpacked *u) {
    int bytes = strip_bytes(type), ragged = type_parts(type) < STRIP_BLOCKS && left < STRIP_BLOCKS;
    uint8_t copy[STRIP_BLOCKS * 34];
#pragma GCC unroll 8
    for (int line = 0; line < bytes; line += 64) {
        _mm_prefetch((const char *)at + BAND_AHEAD + line, _MM_HINT_T0);
    }
    unpack(type, ragged && end - at < bytes ? memcpy(memset(copy, 0, bytes), at, end - at) : at, c, u);
    if (ragged) {
        __m256 wanted = _mm256_castsi256_ps(first_lanes(left, 0));
        u->scale = _mm256_blendv_ps(_mm256_set1_ps(-0.0f), u->scale, wanted);
        u->constant = _mm256_blendv_ps(_mm256_set1_ps(-0.0f), u->constant, wanted);
    }
}

/* The sum of products of count registers of levels that have so many bits, times a factor unless that is null. */
INLINE __m256i sum_of_products(int bits, int count, const __m256i *levels, const __m256i *x, const __m256i *factor) {
    __m256i sum = _mm256_setzero_si256();
#if SPLIT_SIGNS
    int together = sums_in_16(bits);
    __m256i narrow = sum;
#pragma GCC unroll 8
    for (int j = 0; j < count; j++) {
        __m256i two = sums_of_two(levels[j], x[j]);
        narrow = j % together == 0 ? two : add_in_16(narrow, two);
        if (j % together == together - 1 || j == count - 1) {
            sum = now(_mm256_add_epi32(sum, factor ? _mm256_madd_epi16(narrow, *factor) : widened(narrow)));
        }
    }
    return sum;
#else
    (void)bits;
#pragma GCC unroll 8
    for (int j = 0; j < count; j++) {
        sum = dot4(sum, levels[j], x[j]);
    }
    return factor ? _mm256_mullo_epi32(sum, *factor) : sum;
#endif
}

INLINE __m256i without_bias(int type, const struct unpacked *u, const struct strip *strip, __m256i sum) {
    return band_zero(type) ? _mm256_sub_epi32(sum, _mm256_madd_epi16(load32((const uint8_t *)strip->half_sums), u->bias)) : sum;
}

INLINE void strip_levels(const struct strip *strip, __m256i x[8]) {
#pragma GCC unroll 8
    for (int j = 0; j < 8; j++) {
        x[j] = load32((const uint8_t *)strip->levels[j]);
    }
}

/* The exact products of eight blocks with one token's. MXFP4's levels are -12..12, so they fit five bits. */
INLINE __m256i strip_products(int type, const struct unpacked *u, const struct strip *strip) {
    int bits = type == MXFP4 ? 5 : level_bits(type);
    __m256i x[8], sum;
    strip_levels(strip, x);
    if (has_halves(type)) {
        sum = _mm256_add_epi32(sum_of_products(bits, 4, u->levels, x, u->halves),
            sum_of_products(bits, 4, u->levels + 4, x + 4, u->halves + 1));
    } else if (SPLIT_SIGNS && bits == 8) { /* Four bits at a time: whole bytes would overflow 16 bits, and moving signs costs more. */
        __m256i low, high;
#pragma GCC unroll 8
        for (int j = 0; j < 8; j++) {
            __m256i lower = sums_of_two(bits_of(u->levels[j], 0, 15), x[j]), upper = sums_of_two(bits_of(u->levels[j], 4, 15), x[j]);
            low = j == 0 ? lower : add_in_16(low, lower);
            high = j == 0 ? upper : add_in_16(high, upper);
        }
        sum = _mm256_add_epi32(widened(low), _mm256_madd_epi16(high, _mm256_set1_epi32(0x100010)));
    } else {
        sum = sum_of_products(bits, 8, u->levels, x, NULL);
    }
    return without_bias(type, u, strip, sum);
}

/* Scales them, and adds them to their lanes. */
INLINE void add_scaled(int type, const struct unpacked *u, const struct strip *strip, __m256i sum, __m256 *to) {
    __m256i half_sums = load32((const uint8_t *)strip->half_sums);
    __m256 x_scale = _mm256_loadu_ps(strip->scales);
    __m256 lanes = _mm256_fmadd_ps(_mm256_cvtepi32_ps(sum), _mm256_mul_ps(u->scale, x_scale), *to);
    if (has_constant(type)) {
        __m256 total = type == Q2_K ? _mm256_mul_ps(_mm256_cvtepi32_ps(_mm256_madd_epi16(half_sums, u->factor)), x_scale)
                                    : _mm256_loadu_ps(strip->sums);
        lanes = _mm256_fmadd_ps(total, u->constant, lanes);
    }
    *to = lanes;
}

/* Adds the sums of NVFP4's halves, which are band_zero too high, to their lanes. */
INLINE void add_halves(const struct unpacked *u, const struct strip *strip, __m256i first, __m256i second, __m256 *to) {
    if (band_zero(NVFP4)) {
        __m256i half_sums = load32((const uint8_t *)strip->half_sums);
        first = _mm256_sub_epi32(first, _mm256_madd_epi16(half_sums, _mm256_set1_epi32(band_zero(NVFP4))));
        second = _mm256_sub_epi32(second, _mm256_madd_epi16(half_sums, _mm256_set1_epi32(band_zero(NVFP4) << 16)));
    }
    __m256 x_scale = _mm256_loadu_ps(strip->scales);
    __m256 lanes = _mm256_fmadd_ps(_mm256_cvtepi32_ps(first), _mm256_mul_ps(u->scale, x_scale), *to);
    *to = _mm256_fmadd_ps(_mm256_mul_ps(_mm256_cvtepi32_ps(second), x_scale), u->constant, lanes);
}

/* Adds the products of all tokens to one side of the lanes of ROWS_TOGETHER rows from r on. */
INLINE void pass_tokens(int type, const struct unpacked *u, const struct strip *strip, int tokens, struct band_lanes *lanes, int side,
                        int r) {
#if I8MM
    struct pair_sums sums[MOST_BAND_TOKENS];
    multiply_strip_pairs(1 + sums_halves(type), u[0].levels, u[1].levels, strip, tokens, sums);
#pragma GCC unroll 1
    for (int t = 0; t < tokens; t++, strip++) {
#pragma GCC unroll 2
        for (int k = 0; k < 2; k++) {
            __m256i sum = load32((const uint8_t *)sums[t].of[k][0]);
            if (type == NVFP4) {
                add_halves(u + k, strip, sum, load32((const uint8_t *)sums[t].of[k][1]), &lanes[t].of[side][r + k]);
                continue;
            }
            if (has_halves(type)) {
                __m256i second = load32((const uint8_t *)sums[t].of[k][1]);
                sum = _mm256_add_epi32(_mm256_mullo_epi32(sum, u[k].halves[0]), _mm256_mullo_epi32(second, u[k].halves[1]));
            }
            add_scaled(type, u + k, strip, without_bias(type, u + k, strip, sum), &lanes[t].of[side][r + k]);
        }
    }
#else
    const struct strip *end = strip + tokens;
    do {
        if (type == NVFP4) {
            __m256i x[8];
            strip_levels(strip, x);
            add_halves(u, strip, sum_of_products(5, 4, u->levels, x, NULL), sum_of_products(5, 4, u->levels + 4, x + 4, NULL),
                &lanes++->of[side][r]);
        } else {
            add_scaled(type, u, strip, strip_products(type, u, strip), &lanes++->of[side][r]);
        }
    } while (++strip != end);
#endif
}

/* One copy for all types. */
static __attribute__((noinline)) void finish_any_band(struct band_lanes *lanes, int rows, int tokens, float *out, int apart, int out_stride) {
    finish_band(lanes, rows, tokens, out, apart, out_stride);
}

INLINE void multiply_bands(int type, const uint8_t *w, int rows, int columns, const struct strip *strips, int tokens, float *out,
                           int out_stride) {
    int blocks = columns / BLOCK, bands = (rows + BAND_ROWS - 1) / BAND_ROWS;
    size_t row_bytes = (size_t)(blocks / type_parts(type)) * type_bytes(type), apart = bands * row_bytes;
    const uint8_t *end = w + rows * row_bytes;
    struct band_lanes lanes[MOST_BAND_TOKENS];
    struct coded decoded[BAND_ROWS];
    for (int line = 0; line < BAND_AHEAD; line += 64) { /* what the rows themselves would ask for too late */
        for (int r = 0; r < BAND_ROWS; r++) {
            _mm_prefetch((const char *)w + r * apart + line, _MM_HINT_T0);
        }
    }
    memset(lanes, 0, tokens * sizeof *lanes);
    for (int band = 0; band < bands; band++, w += row_bytes) {
        int here = (rows - band + bands - 1) / bands;
        for (int i = 0; i < strip_count(columns); i++) {
            const struct strip *first = strips + (size_t)i * strips_abreast(tokens);
            const uint8_t *at = w + (size_t)i * strip_bytes(type);
            int left = blocks - i * STRIP_BLOCKS;
#pragma GCC unroll 1
            for (int r = 0; r < here * is_coded(type); r++) {
                decode(type, at + r * apart, decoded + r);
            }
#pragma GCC unroll 1
            for (int r = 0; r < here; r += ROWS_TOGETHER, at += ROWS_TOGETHER * apart) {
                struct unpacked u[ROWS_TOGETHER];
                unpack_strip(type, at, end, left, decoded + r, u);
#if I8MM
                int next = r + 1 < here; /* A last odd row pairs with itself. */
                unpack_strip(type, at + next * apart, end, left, decoded + r + next, u + 1);
#endif
                pass_tokens(type, u, first, tokens, lanes, i % 2, r);
            }
        }
        finish_any_band(lanes, here, tokens, out + band, bands, out_stride);
    }
}
