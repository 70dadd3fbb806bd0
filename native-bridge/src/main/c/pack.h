/* Activations to 8 bits. Included by each level. */
#include <string.h>

#include "activations.h"
#include "simd.h"

/* Numbers below this in all of a block make it all zeros; as in HostBuffer.java. */
#define TINY 1e-30f

/* ActivationScale.java, to the bit: 127 times the scale that is a power of two, for numbers up to max. */
INLINE float top_of_power(float max) {
    float scale = max * (1.0f / 127.0f);
    uint32_t bits;
    memcpy(&bits, &scale, sizeof bits);
    bits = (bits + 0x7fffff) & 0xff800000;
    memcpy(&scale, &bits, sizeof bits);
    return max < 0x1p100f ? 127.0f * scale : __builtin_nanf("");
}

/* 32 levels and their scale. What is not a number becomes 0 with a scale that is none. */
INLINE float quantise_block(const float *x, int8_t *levels, int powers) {
    f16s a = f_load(x), b = f_load(x + BLOCK / 2);
    /* the greatest magnitude, as bits: they are ordered as the numbers are, and NaN is above all */
    int32_t top = i_highest(i_max(i_of_bits(f_magnitude(a)), i_of_bits(f_magnitude(b))));
    float max;
    memcpy(&max, &top, sizeof max);
    if (max < TINY) {
        memset(levels, 0, BLOCK);
        return 0;
    }
    max = powers ? top_of_power(max) : max;
    f16s inverse = f_all(127.0f / max);
    _mm_storeu_si128((__m128i *)levels, bytes_of(i_nearest(f_mul(a, inverse))));
    _mm_storeu_si128((__m128i *)(levels + BLOCK / 2), bytes_of(i_nearest(f_mul(b, inverse))));
    return max / 127.0f;
}

INLINE int sum_of_half(const int8_t *levels) {
    __m128i sums = _mm_sad_epu8(_mm_xor_si128(_mm_loadu_si128((const __m128i *)levels), _mm_set1_epi8((char)128)), _mm_setzero_si128());
    return _mm_cvtsi128_si32(sums) + _mm_extract_epi16(sums, 4) - 128 * (BLOCK / 2);
}

static void pack_rows(const float *x, int width, int from, int to, int powers, uint8_t *packed) {
    int blocks = width / BLOCK, all = padded(width) / BLOCK;
    for (int t = from; t < to; t++) {
        int8_t *levels = (int8_t *)(packed + t * token_bytes(width)), *halves = levels + padded(width);
        float *scales = (float *)(halves + padded(width));
        int32_t *sums = (int32_t *)(scales + all), *first = sums + all, *second = first + all;
        for (int b = 0; b < all; b++) {
            int8_t *here = levels + b * BLOCK, *group = halves + b / LANES * GROUP_COLUMNS;
            if (b < blocks) {
                scales[b] = quantise_block(x + (size_t)t * width + b * BLOCK, here, powers);
            } else if (repeats(width) > 1) {
                memcpy(here, here - width, BLOCK);
                scales[b] = scales[b - blocks];
            } else {
                memset(here, 0, BLOCK);
                scales[b] = 0;
            }
            memcpy(group + half_place(b % LANES, 0), here, BLOCK / 2);
            memcpy(group + half_place(b % LANES, 1), here + BLOCK / 2, BLOCK / 2);
            first[b] = sum_of_half(here);
            second[b] = sum_of_half(here + BLOCK / 2);
            sums[b] = first[b] + second[b];
        }
    }
}

/* How many strips the same eight blocks have. */
INLINE int strips_abreast(int tokens) { return I8MM ? tokens + tokens % 2 : tokens; }

INLINE void pack_strips(const float *x, int width, int tokens, int from, int to, int powers, struct strip *strips) {
    for (int t = from; t < to; t++) {
        for (int b = 0; b < strip_count(width) * STRIP_BLOCKS; b++) {
            struct strip *strip = strips + (size_t)(b / STRIP_BLOCKS) * strips_abreast(tokens) + t;
            int8_t levels[BLOCK] = {0};
            float scale = b < width / BLOCK ? quantise_block(x + (size_t)t * width + b * BLOCK, levels, powers) : 0;
            int lane = b % STRIP_BLOCKS, first = sum_of_half(levels), second = sum_of_half(levels + BLOCK / 2);
            for (int j = 0; j < BLOCK / 4; j++) {
#if I8MM
                memcpy((int8_t *)strip[lane / 4 - t % 2].levels + lane % 4 * 64 + j / 2 * 16 + t % 2 * 8 + j % 2 * 4, levels + 4 * j, 4);
#else
                memcpy(strip->levels[j][lane], levels + 4 * j, 4);
#endif
            }
            strip->scales[lane] = scale;
            strip->sums[lane] = (float)(first + second) * scale;
            strip->half_sums[lane][0] = (int16_t)first;
            strip->half_sums[lane][1] = (int16_t)second;
        }
    }
}

/*
 * What a sum of products with a block of these levels starts from. Where weights are level + 128: -128 times the levels' sum. With powers
 * of two: the bits of nought above that. A sum below 2^22 then counts in nought's last places, so the result is the bits of nought + sum
 * * scale, and taking nought away leaves the scaled sum: no multiplication. Where each type has its own zero level, it is the levels' sum,
 * and start_of (panels.h) does the rest.
 */
INLINE int32_t starting_at(float nought, int sum) {
    int32_t bits;
    memcpy(&bits, &nought, sizeof bits);
    return UNSIGNED_WEIGHTS ? bits - 128 * sum : sum;
}

#if SPLIT_SIGNS
/*
 * Two numbers of 16 bits, for the even and the odd pairs of some halves' columns: their levels' sum times -zero. Products with levels
 * that are zero too high may wrap around in 16 bits, since the sum that starts from this one fits them.
 */
INLINE int32_t wrapping_start(const int8_t *levels, int halves, int zero) {
    __m128i sums = _mm_setzero_si128();
    for (int half = 0; half < halves; half++) {
        sums = _mm_sub_epi16(sums, _mm_maddubs_epi16(_mm_set1_epi8((char)zero), _mm_loadu_si128((const __m128i *)levels + half)));
    }
    sums = _mm_add_epi16(sums, _mm_shuffle_epi32(sums, 0x4e));
    return _mm_cvtsi128_si32(_mm_add_epi16(sums, _mm_shuffle_epi32(sums, 0xb1)));
}

INLINE void split_signs(const struct cell *cell, struct split_cell *split) {
    __m128i zero = _mm_setzero_si128(), below = zero;
    for (int half = 0; half < 2; half++) {
        __m128i levels = _mm_loadu_si128((const __m128i *)cell->levels + half);
        __m128i magnitudes = _mm_abs_epi8(levels), signs = _mm_cmpgt_epi8(zero, levels);
        _mm_storeu_si128((__m128i *)split->magnitudes + half, magnitudes);
        _mm_storeu_si128((__m128i *)split->signs + half, signs);
        below = _mm_add_epi8(below, _mm_and_si128(magnitudes, signs));
    }
    __m128i sums = _mm_sad_epu8(below, zero);
    split->start = _mm_cvtsi128_si32(sums) + _mm_extract_epi16(sums, 4);
    split->scale = cell->scale;
}
#endif

INLINE void pack_cell(const float *x, struct place place, size_t at, int powers) {
    struct cell *cell = place.cells + at;
    cell->scale = quantise_block(x, cell->levels, powers);
    int first = sum_of_half(cell->levels), second = sum_of_half(cell->levels + BLOCK / 2);
    cell->nought = powers ? 12582912.0f * cell->scale : 0;
    cell->start = starting_at(cell->nought, first + second);
    cell->sum = (float)(first + second) * cell->scale;
    if (powers) {
        place.halves[at] = (struct halves){
            .starts = {starting_at(cell->nought, first), starting_at(cell->nought, second)}, .sums = {(float)first, (float)second}};
    } else {
        cell->first_start = starting_at(0, first);
    }
#if SPLIT_SIGNS
    if (powers) {
        place.halves[at].wraps[0] = wrapping_start(cell->levels, 1, 32);
        place.halves[at].wraps[1] = wrapping_start(cell->levels + BLOCK / 2, 1, 32);
    } else {
        cell->start = wrapping_start(cell->levels, 2, 16);
        cell->first_start = wrapping_start(cell->levels, 1, 16);
        split_signs(cell, place.split + at);
    }
#endif
}

static void pack_tiles(const float *x, int width, int tokens, int from, int to, int powers, int most, uint8_t *packed) {
    static const float ZEROS[BLOCK];
    int blocks = width / BLOCK, starts[LANES];
    walk_starts(blocks, starts);
    for (int i = 0; i < tile_count(tokens, most); i++) {
        struct tile tile = tile_at(tokens, most, i);
        int end = tile.first + tile.size;
        struct place place = place_of(packed, blocks, tokens, tile.first);
        for (int t = tile.first > from ? tile.first : from; t < end && t < (to == tokens ? end : to); t++) {
            for (int b = 0; b < blocks; b++) {
                size_t at = (size_t)(starts[b % LANES] + b / LANES) * tile.size + (t - tile.first);
                pack_cell(t < tokens ? x + (size_t)t * width + b * BLOCK : ZEROS, place, at, powers);
            }
        }
    }
}
