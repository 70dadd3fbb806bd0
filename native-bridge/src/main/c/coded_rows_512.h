/*
 * Few tokens times IQ2 and IQ3, in registers of 512 bits. IQ1's 2,048 entries are too many for permutes, and gathers are slower than
 * coded_rows_256.h.
 *
 * A codebook's entry has 16 bits, so one register holds the 32 groups of a block, and permutes look them all up at once. Four registers of
 * levels come from it without crossing lanes, because the activations are put into that order instead. Their products add up to one sum
 * for each half of a part.
 */
#include "coded_blocks.h"

/* Levels are multiplied as this much above their value, since one factor must be unsigned. */
#define CODED_ZERO 64

/* One token's 256 columns. */
struct ordered_block {
    int8_t levels[4][64];
    int32_t starts[16]; /* of each half: what takes CODED_ZERO away again */
};

/* The column that meets byte i of register j. */
INLINE int column_at(int type, int j, int i) { return is_iq3(type) ? i / 2 * 8 + j / 2 * 4 + i % 2 * 2 + j % 2 : 4 * i + j; }

/* Sorts the bytes within each 16, and then transposes the 16 x 4 words that they make. */
INLINE void order_block(int type, const uint8_t *levels, struct ordered_block *out) {
#define DWORD(j) (column_at(type, j, 0) | column_at(type, j, 1) << 8 | column_at(type, j, 2) << 16 | column_at(type, j, 3) << 24)
    __m512i within = _mm512_broadcast_i32x4(_mm_setr_epi32(DWORD(0), DWORD(1), DWORD(2), DWORD(3)));
#undef DWORD
    __m512i across = _mm512_setr_epi32(0, 4, 8, 12, 1, 5, 9, 13, 2, 6, 10, 14, 3, 7, 11, 15), sums = _mm512_setzero_si512();
    uint8_t turned[4][64] __attribute__((aligned(64)));
    for (int i = 0; i < 4; i++) {
        _mm512_store_si512(turned[i], _mm512_permutexvar_epi32(across, _mm512_shuffle_epi8(load64(levels + 64 * i), within)));
    }
    for (int j = 0; j < 4; j++) {
        __m512i all = _mm512_inserti64x4(_mm512_castsi256_si512(load_two(turned[0] + 16 * j, turned[1] + 16 * j)),
            load_two(turned[2] + 16 * j, turned[3] + 16 * j), 1);
        _mm512_store_si512(out->levels[j], all);
        sums = _mm512_dpbusd_epi32(sums, _mm512_set1_epi8(CODED_ZERO), all);
    }
    _mm512_store_si512(out->starts, _mm512_sub_epi32(_mm512_setzero_si512(), sums));
}

INLINE __mmask32 has_bit(__m512i words, int bit) { return _mm512_test_epi16_mask(words, _mm512_set1_epi16((short)(1 << bit))); }

/* Looks up 256 entries by the low byte of each word. */
INLINE __m512i among_256(const uint16_t *book, __m512i indices) {
    __m512i found[4];
#pragma GCC unroll 4
    for (int i = 0; i < 4; i++) {
        found[i] = _mm512_permutex2var_epi16(_mm512_load_si512(book + 64 * i), indices, _mm512_load_si512(book + 64 * i + 32));
    }
    __mmask32 odd = has_bit(indices, 6);
    return _mm512_mask_blend_epi16(has_bit(indices, 7), _mm512_mask_blend_epi16(odd, found[0], found[1]),
        _mm512_mask_blend_epi16(odd, found[2], found[3]));
}

INLINE __m512i among_512(const uint16_t *book, __m512i indices, __mmask32 upper) {
    return _mm512_mask_blend_epi16(upper, among_256(book, indices), among_256(book + 256, indices));
}

INLINE __m512i bytes_as_shorts(const uint8_t *p) { return _mm512_cvtepu8_epi16(load32(p)); }

/* The two further index bits that IQ2_S and IQ3_S have for each group, in the lowest bits of its word. */
INLINE __m512i high_bits(const uint8_t *p) {
    __m512i parts = _mm512_cvtepu8_epi64(_mm_loadl_epi64((const __m128i *)(p + 66)));
    __m512i groups = _mm512_shuffle_epi8(parts, _mm512_broadcast_i32x4(_mm_setr_epi16(0, 0, 0, 0, 8, 8, 8, 8)));
    return _mm512_srlv_epi16(groups, _mm512_set1_epi64(0x0006000400020000));
}

/* The entry of each group. In IQ3 a group has two, and `second` says which. */
INLINE __m512i entries_at(int type, const uint8_t *p, int second) {
    const struct codebook_entries *books = &shoal_codebook_entries;
    switch (type) {
        case IQ2_XXS:
            return among_256(books->iq2_xxs,
                _mm512_shuffle_epi8(load64(p + 2), _mm512_broadcast_i32x4(_mm_setr_epi16(0, 1, 2, 3, 8, 9, 10, 11))));
        case IQ2_XS: return among_512(books->iq2_xs, load64(p + 2), has_bit(load64(p + 2), 8));
        case IQ2_S: {
            __m512i low = bytes_as_shorts(p + 2);
            __mmask32 upper = has_bit(high_bits(p), 0);
            return _mm512_mask_blend_epi16(has_bit(high_bits(p), 1), among_512(books->iq2_s, low, upper),
                among_512(books->iq2_s + 512, low, upper));
        }
        case IQ3_XXS: return among_256(books->iq3_xxs, load64(p + 2 + second));
        default: return among_512(books->iq3_s, load64(p + 2 + second), has_bit(high_bits(p), second)); /* IQ3_S */
    }
}

/* CODED_ZERO plus the level of each digit, and from 8 on its negative. Above a digit of two bits, the third may be anything. */
INLINE __m512i levels_by_digit(int type) {
    __m128i levels = type == IQ3_S   ? _mm_setr_epi8(1, 3, 5, 7, 9, 11, 13, 15, -1, -3, -5, -7, -9, -11, -13, -15)
                     : type == IQ3_XXS ? _mm_setr_epi8(2, 6, 10, 14, 18, 22, 26, 31, -2, -6, -10, -14, -18, -22, -26, -31)
                                       : _mm_setr_epi8(8, 25, 43, 0, 8, 25, 43, 0, -8, -25, -43, 0, -8, -25, -43, 0);
    return _mm512_broadcast_i32x4(_mm_add_epi8(levels, _mm_set1_epi8(CODED_ZERO)));
}

/* (a | b) & mask */
INLINE __m512i either(__m512i a, __m512i b, int mask) { return _mm512_ternarylogic_epi32(a, b, _mm512_set1_epi16((short)mask), 0xa8); }

/* Register j of a block's levels. Each byte gets its digit, and its sign in bit 3; bit 7 stays clear, as the shuffle needs it. */
INLINE __m512i coded_levels(int type, const uint8_t *p, __m512i flags, int j) {
    __m512i digits, signs;
    if (is_iq3(type)) {
        digits = _mm512_srli_epi16(entries_at(type, p, j / 2), 4 * (j % 2));
        signs = j < 2 ? either(_mm512_slli_epi16(flags, 3), _mm512_slli_epi16(flags, 9), 0x1818)
                      : either(_mm512_srli_epi16(flags, 1), _mm512_slli_epi16(flags, 5), 0x1818);
        signs = _mm512_srli_epi16(signs, j % 2);
    } else {
        digits = _mm512_srli_epi16(entries_at(type, p, 0), 2 * j);
        signs = _mm512_srli_epi16(either(_mm512_slli_epi16(flags, 3), _mm512_slli_epi16(flags, 7), 0x7878), j);
    }
    return _mm512_shuffle_epi8(levels_by_digit(type), bits_from(_mm512_set1_epi8(is_iq3(type) ? 7 : 3), digits, signs));
}

/* The sums of a block's 16 halves with each of count tokens, whose blocks lie so many apart. */
INLINE void sums_of_halves(int type, int count, const uint8_t *p, struct coded *c, const struct ordered_block *x, int apart, __m512i sums[]) {
    for (int line = 0; line < type_bytes(type); line += 64) {
        ask(p + line);
    }
    decode(type, p, c);
    __m512i flags = _mm512_cvtepu8_epi16(c->flags);
#pragma GCC unroll 4
    for (int j = 0; j < 4; j++) {
        __m512i levels = coded_levels(type, p, flags, j);
#pragma GCC unroll 2
        for (int t = 0; t < count; t++) {
            __m512i before = j == 0 ? _mm512_load_si512(x[t * apart].starts) : sums[t];
            sums[t] = _mm512_dpbusd_epi32(before, levels, _mm512_load_si512(x[t * apart].levels[j]));
        }
    }
}

INLINE __m512i joined(__m256i low, __m256i high) { return _mm512_inserti64x4(_mm512_castsi256_si512(low), high, 1); }

/* Multiplies rows with one or two tokens. Two blocks fill the lanes; a last one without a partner stands for both. */
INLINE void multiply_permuted_rows(int type, int count, const uint8_t *w, int rows, int columns, const uint8_t *x, float *out, int out_stride,
                                   uint8_t *scratch) {
    struct ordered_block *ordered = (struct ordered_block *)scratch;
    int blocks = columns / CODED_COLUMNS;
    for (int i = 0; i < count * blocks; i++) {
        order_block(type, x + i / blocks * token_bytes(columns) + i % blocks * CODED_COLUMNS, ordered + i);
    }
    __m512i evens = _mm512_setr_epi32(0, 2, 4, 6, 8, 10, 12, 14, 16, 18, 20, 22, 24, 26, 28, 30);
    for (int row = 0; row < rows; row++, w += (size_t)blocks * type_bytes(type)) {
        f16s lanes[2] = {f_zero(), f_zero()};
        for (int b = 0; b < blocks; b += 2) {
            int other = b + 1 < blocks ? b + 1 : b;
            struct coded c[2];
            __m512i low[2], high[2];
            sums_of_halves(type, count, w + b * type_bytes(type), c, ordered + b, blocks, low);
            sums_of_halves(type, count, w + other * type_bytes(type), c + 1, ordered + other, blocks, high);
            f16s scale = {_mm512_insertf32x8(_mm512_castps256_ps512(c[0].scale), c[1].scale, 1)};
#pragma GCC unroll 2
            for (int t = 0; t < count; t++) {
                i16s halves[2];
#pragma GCC unroll 2
                for (int i = 0; i < 2; i++) {
                    halves[i].v = _mm512_permutex2var_epi32(low[t], _mm512_add_epi32(evens, _mm512_set1_epi32(i)), high[t]);
                    halves[i] = has_halves(type) ? i_mul(halves[i], (i16s){joined(c[0].halves[i], c[1].halves[i])}) : halves[i];
                }
                f16s x_scale = f_load((const float *)(x + t * token_bytes(columns) + 2 * padded(columns)) + 8 * b);
                lanes[t] = f_fma_some(f_of(i_add(halves[0], halves[1])), f_mul(scale, x_scale), lanes[t], other == b ? 8 : 16);
            }
        }
#pragma GCC unroll 2
        for (int t = 0; t < count; t++) {
            out[(size_t)t * out_stride + row] = f_tree(lanes[t]);
        }
    }
}
