/*
 * Q1_0 and Q2_0 for up to MOST_BAND_TOKENS tokens: blocks in lanes, as in bands.h. A lane's word has a level in each bit or pair of bits,
 * and a shift and a mask leave four of them, eight columns apart. The activations are packed in that order, so weights are never
 * transposed. multiply.h includes this file.
 */
#include "band_lanes.h"
#include "eight_scales.h"

static void pack_bit_strips(const float *x, int width, int tokens, int from, int to, struct bit_strip *strips) {
    for (int t = from; t < to; t++) {
        for (int b = 0; b < strip_count(width) * STRIP_BLOCKS; b++) {
            struct bit_strip *strip = strips + (size_t)(b / STRIP_BLOCKS) * tokens + t;
            int8_t levels[BLOCK] = {0};
            int lane = b % STRIP_BLOCKS;
            strip->scales[lane] = b < width / BLOCK ? quantise_block(x + (size_t)t * width + b * BLOCK, levels, 0) : 0;
            strip->sums[lane] = sum_of_half(levels) + sum_of_half(levels + BLOCK / 2);
            __m256i interleaved = _mm256_shuffle_epi8(load32((const uint8_t *)levels),
                _mm256_broadcastsi128_si256(_mm_setr_epi8(0, 8, 1, 9, 2, 10, 3, 11, 4, 12, 5, 13, 6, 14, 7, 15)));
            uint16_t pairs[16];
            _mm256_storeu_si256((__m256i *)pairs, interleaved);
            for (int j = 0; j < 8; j++) {
                uint32_t four = pairs[j] | (uint32_t)pairs[j + 8] << 16;
                memcpy(strip->levels[j][lane], &four, sizeof four);
            }
        }
    }
}

/* Register j gets levels j, j + 8, j + 16 and j + 24 of each of eight blocks of 32. Q1_0's odd registers are doubled, which saves a shift. */
INLINE void bit_levels(int type, const uint8_t *p, __m256i out[8]) {
    if (type == Q1_0) {
        __m256i words = load_two(p + 2, p + 20);
#pragma GCC unroll 8
        for (int j = 0; j < 8; j++) {
            out[j] = bits_of(words, j / 2 * 2, 1 << j % 2);
        }
        return;
    }
    __m256i order = _mm256_broadcastsi128_si256(_mm_setr_epi8(0, 2, 4, 6, 8, 10, 12, 14, 1, 3, 5, 7, 9, 11, 13, 15));
    __m256i a = _mm256_shuffle_epi8(load_two(p + 2, p + 38), order), b = _mm256_shuffle_epi8(load_two(p + 20, p + 56), order);
    __m256i even = _mm256_unpacklo_epi64(a, b), odd = _mm256_unpackhi_epi64(a, b);
#pragma GCC unroll 8
    for (int j = 0; j < 8; j++) {
        out[j] = bits_of(j < 4 ? even : odd, j % 4 * 2, 3);
    }
}

/* The scale of each of eight blocks of 32. Each load begins where it has its number in a lane of its own. */
INLINE __m256 bit_scales(int type, const uint8_t *p) {
    __m128i halves = _mm_blend_epi16(load16(p), load16(p + 16), 2);
    if (type == Q1_0) {
        return _mm256_cvtph_ps(_mm_shuffle_epi8(halves, _mm_setr_epi8(0, 1, 0, 1, 0, 1, 0, 1, 2, 3, 2, 3, 2, 3, 2, 3)));
    }
    halves = _mm_blend_epi16(_mm_blend_epi16(halves, load16(p + 32), 4), load16(p + 48), 8);
    return _mm256_cvtph_ps(_mm_shuffle_epi8(halves, _mm_setr_epi8(0, 1, 0, 1, 2, 3, 2, 3, 4, 5, 4, 5, 6, 7, 6, 7)));
}

/* Adds the products of eight blocks with one token's to their lanes. A level of Q1_0 is twice its bit less 1, of Q2_0 its bits less 1. */
INLINE __m256 add_bit_products(int type, const __m256i levels[8], __m256 scale, const struct bit_strip *x, __m256 lanes) {
    __m256i sums[2];
#pragma GCC unroll 8
    for (int j = 0; j < 8; j++) {
        __m256i four = load32((const uint8_t *)x->levels[j]);
        sums[j % 2] = j < 2 ? sums_of_two(levels[j], four)
            : SPLIT_SIGNS   ? add_in_16(sums[j % 2], sums_of_two(levels[j], four))
                            : dot4(sums[j % 2], levels[j], four);
    }
    __m256i sum = widened(add_in_16(type == Q1_0 ? add_in_16(sums[0], sums[0]) : sums[0], sums[1]));
    sum = _mm256_sub_epi32(sum, load32((const uint8_t *)x->sums));
    return _mm256_fmadd_ps(_mm256_cvtepi32_ps(sum), _mm256_mul_ps(scale, _mm256_loadu_ps(x->scales)), lanes);
}

/* Adds one strip of each row of a band, apart bytes from each other, to one side of the lanes. */
INLINE void add_bit_strips(int type, const uint8_t *p, size_t apart, const struct bit_strip *x, int tokens, struct band_lanes *lanes,
                           int side) {
#pragma GCC unroll 4
    for (int r = 0; r < BAND_ROWS; r++, p += apart) {
        __m256i levels[8];
        if (side == 0 || type == Q2_0) {
            ask(p);
        }
        bit_levels(type, p, levels);
        __m256 scale = bit_scales(type, p);
#pragma GCC unroll 1
        for (int t = 0; t < tokens; t++) {
            lanes[t].of[side][r] = add_bit_products(type, levels, scale, x + t, lanes[t].of[side][r]);
        }
    }
}

/* Copies the last blocks of a band's rows, and fills their strips up with blocks that add -0, which changes no sum. */
static void fill_bit_strips(const uint8_t *p, size_t apart, int bytes, int strip, uint8_t *copies) {
    memset(copies, 0, BAND_ROWS * strip);
    for (int at = 0; at < BAND_ROWS * strip; at += type_bytes(Q1_0)) {
        copies[at + 1] = 0x80;
    }
    for (int r = 0; r < BAND_ROWS; r++) {
        memcpy(copies + r * strip, p + r * apart, bytes);
    }
}

INLINE void multiply_bits(int type, const uint8_t *w, int rows, int columns, const struct bit_strip *strips, int tokens, float *out,
                          int out_stride) {
    int strip = strip_bytes(type), row_bytes = columns / BLOCK / type_parts(type) * type_bytes(type), part = rows / BAND_ROWS;
    struct band_lanes lanes[MOST_BAND_TOKENS];
    uint8_t copies[BAND_ROWS * STRIP_BLOCKS * 9];
    memset(lanes, 0, tokens * sizeof *lanes);
    /* All streams take the same row where fewer are left than streams. */
    for (int i = 0; i < part + rows % BAND_ROWS; i++) {
        int apart = i < part ? part : 0, r = i < part ? i : i + (BAND_ROWS - 1) * part;
        const struct bit_strip *x = strips;
        for (int at = 0, side = 0; at < row_bytes; at += strip, side ^= 1, x += tokens) {
            const uint8_t *p = w + (size_t)r * row_bytes + at;
            size_t stride = (size_t)apart * row_bytes;
            if (__builtin_expect(row_bytes - at < strip, 0)) {
                fill_bit_strips(p, stride, row_bytes - at, strip, copies);
                p = copies, stride = strip;
            }
            add_bit_strips(type, p, stride, x, tokens, lanes, side);
        }
        finish_any_band(lanes, BAND_ROWS, tokens, out + r, apart, out_stride);
    }
}

/* As pack_panel, to the panels of Q4_0. */
INLINE void pack_bit_panel(int type, const uint8_t *w, int count, int blocks, uint8_t *panel) {
    int parts = type_parts(type), starts[LANES];
    size_t row_bytes = (size_t)(blocks / parts) * type_bytes(type), at = 0;
    const uint8_t *rows[PANEL_ROWS];
    for (int r = 0; r < PANEL_ROWS; r++) {
        rows[r] = w + (r < count ? r : count - 1) * row_bytes;
    }
    walk_starts(blocks, starts);
    for (int b = 0; b < blocks; b += parts, at += type_bytes(type)) {
        i16s words[4];
        columns_of_rows(rows, at + 2, words);
        f16s scale = f_of_lower16(words_of_rows(rows, at));
#pragma GCC unroll 4
        for (int i = 0; i < parts; i++) {
            uint8_t *out = panel + (size_t)(starts[(b + i) % LANES] + (b + i) / LANES) * panel_block_bytes(Q4_0);
#pragma GCC unroll 8
            for (int j = 0; j < 8; j++) { /* Four levels are spread to four bytes, as the levels of Q4_0 that are 8 too high. */
                i16s four;
                if (type == Q1_0) {
                    four = i_mul(bits_at(words[i], 4 * j, i_all(15)), i_all(2 | 2 << 7 | 2 << 14 | 2 << 21));
                    four = i_and(four, i_all_bytes(2));
                } else {
                    four = bits_at(words[2 * i + j / 4], j % 4 * 8, i_all(255));
                    four = i_or(four, i_shift_left(four, 12));
                    four = i_and(i_or(four, i_shift_left(four, 6)), i_all_bytes(3));
                }
                i_store(out + 64 * j, panel_levels(Q4_0, i_add_bytes(four, i_all_bytes(7))));
            }
            f_store((float *)(out + SCALES_AT), scale);
        }
    }
}
