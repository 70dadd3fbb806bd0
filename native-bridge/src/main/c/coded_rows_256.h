/* Few tokens times the types of coded_blocks.h, in registers of 256 bits. */
#include "coded_blocks.h"

/* Blocks that are decoded before the first of them is multiplied, so that no look-up waits for the store of its index. */
#define DECODED_AHEAD 16

/* Copies a token's levels into the order in which entries_of gives the weights. */
static void order_by_groups(const uint8_t *levels, int columns, uint8_t *out) {
    for (int at = 0; at < columns; at += CODED_COLUMNS) {
#pragma GCC unroll 32
        for (int i = 0; i < 32; i++) {
            memcpy(out + at + 8 * i, levels + at + BLOCK * part_at(i / 16, i % 4) + 8 * (i / 4 % 4), 8);
        }
    }
}

/* Adds the two sums that each part has on its side. */
INLINE __m256i sums_of_parts(__m256i left, __m256i right) {
    return _mm256_add_epi32(ALTERNATE_WORDS(left, right, 0), ALTERNATE_WORDS(left, right, 1));
}

/* The exact products of eight parts, from [side][half]. level_sums: the token's three arrays of sums, `apart` bytes from each other. */
INLINE __m256i coded_sums(int type, const struct coded *c, __m256i narrow[2][2], const uint8_t *level_sums, size_t apart) {
    __m256i two[2];
#pragma GCC unroll 2
    for (int i = 0; i < 2; i++) {
        if (has_halves(type)) {
            two[i] = sums_of_parts(widened(narrow[0][i]), widened(narrow[1][i]));
            if (type == IQ1_M) {
                two[i] = _mm256_sub_epi32(two[i], _mm256_mullo_epi32(load32(level_sums + (1 + i) * apart), _mm256_set1_epi32(IQ1_ZERO)));
            }
            two[i] = _mm256_mullo_epi32(two[i], c->halves[i]);
        } else if (type == IQ2_XXS) { /* 8 * 43 * 127 does not fit 16 bits; 8 * 31 * 127 does. */
            two[i] = _mm256_add_epi32(widened(narrow[i][0]), widened(narrow[i][1]));
        } else {
            two[i] = widened(add_in_16(narrow[i][0], narrow[i][1]));
        }
    }
    __m256i sums = has_halves(type) ? _mm256_add_epi32(two[0], two[1]) : sums_of_parts(two[0], two[1]);
    if (type == IQ1_S) { /* All groups of a part have the same flag. */
        __m256i offset = _mm256_sub_epi32(masked(c->flags, 2), _mm256_set1_epi32(IQ1_ZERO));
        sums = _mm256_add_epi32(sums, _mm256_mullo_epi32(offset, load32(level_sums)));
    }
    return sums;
}

/* Multiplies a block with the ordered levels of count tokens. Signs go to the activations, since one factor must be unsigned. */
INLINE void coded_block(int type, int count, const uint8_t *p, const struct coded *c, const uint8_t *ordered, int columns,
                        __m256i narrow[][2][2]) {
    __m256i all_flags = c->flags;
#pragma GCC unroll 8
    for (int i = 0; i < 8; i++) {
        int side = i / 4, group = i % 4;
        __m256i entries = entries_of(type, p, c, side, group), flags = flags_of(all_flags, side, group);
        if (type == IQ1_M) {
            entries = _mm256_add_epi8(entries, flags);
        }
#pragma GCC unroll 2
        for (int t = 0; t < count; t++) {
            __m256i x = load32(ordered + t * columns + 32 * i), *sum = &narrow[t][side][group / 2];
            __m256i products = sums_of_two(entries, is_iq1(type) ? x : with_signs(x, flags));
            *sum = group % 2 == 0 ? products : add_in_16(*sum, products);
        }
    }
}

/* Multiplies rows with one or two tokens. */
INLINE void multiply_coded_rows(int type, int count, const uint8_t *w, int rows, int columns, const uint8_t *x, float *out, int out_stride,
                                uint8_t *ordered) {
    size_t apart = token_bytes(columns), numbers = padded(columns) / BLOCK * sizeof(float);
    const uint8_t *scales = x + 2 * padded(columns);
    /* Blocks take turns at lanes 0..7 and 8..15. The tree adds these two first, so it does not matter which is which at the end. */
    __m256 next[2], other[2];
    for (int t = 0; t < count; t++) {
        order_by_groups(x + t * apart, columns, ordered + t * columns);
        next[t] = other[t] = _mm256_setzero_ps();
    }
    struct coded decoded[DECODED_AHEAD];
    size_t column = 0;
    for (ptrdiff_t left = (ptrdiff_t)rows * (columns / CODED_COLUMNS); left > 0; left -= DECODED_AHEAD) {
        int here = left < DECODED_AHEAD ? (int)left : DECODED_AHEAD;
#pragma GCC unroll 1
        for (int i = 0; i < here; i++) {
            decode(type, w + i * type_bytes(type), decoded + i);
        }
#pragma GCC unroll 1
        for (const struct coded *c = decoded; c < decoded + here; c++, w += type_bytes(type)) {
            for (int line = 0; line < type_bytes(type); line += 64) {
                ask(w + DECODED_AHEAD * type_bytes(type) + line);
            }
            __m256i narrow[2][2][2];
            coded_block(type, count, w, c, ordered + column, columns, narrow);
#pragma GCC unroll 2
            for (int t = 0; t < count; t++) {
                const uint8_t *of_token = scales + t * apart + column / (BLOCK / sizeof(float));
                __m256 sums = _mm256_cvtepi32_ps(coded_sums(type, c, narrow[t], of_token + numbers, numbers));
                __m256 lanes = _mm256_fmadd_ps(sums, _mm256_mul_ps(c->scale, _mm256_loadu_ps((const float *)of_token)), next[t]);
                next[t] = other[t];
                other[t] = lanes;
            }
            column += CODED_COLUMNS;
            if (column == (size_t)columns) {
#pragma GCC unroll 2
                for (int t = 0; t < count; t++) {
                    out[(size_t)t * out_stride] = tree_of_eight(_mm256_add_ps(next[t], other[t]));
                    next[t] = other[t] = _mm256_setzero_ps();
                }
                column = 0;
                out++;
            }
        }
    }
}
