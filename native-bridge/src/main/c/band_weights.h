/* Eight blocks of a row, transposed so that each is a lane of 32 bits, as in a strip (activations.h). bands.h includes this file. */
#include "coded_blocks.h"
#include "eight_scales.h"

/* Levels are multiplied as this much above their value. */
INLINE int band_zero(int type) {
    return !is_signed(type) ? zero_level(type) : SPLIT_SIGNS && is_fp4(type) ? 16 : SPLIT_SIGNS || UNSIGNED_WEIGHTS ? 128 : 0;
}

/* Per 128 bits: word j of each of four registers goes to register j. */
INLINE void transpose_words(const __m256i in[4], __m256i out[4]) {
    __m256i a = _mm256_unpacklo_epi32(in[0], in[1]), A = _mm256_unpackhi_epi32(in[0], in[1]);
    __m256i b = _mm256_unpacklo_epi32(in[2], in[3]), B = _mm256_unpackhi_epi32(in[2], in[3]);
    out[0] = _mm256_unpacklo_epi64(a, b);
    out[1] = _mm256_unpackhi_epi64(a, b);
    out[2] = _mm256_unpacklo_epi64(A, B);
    out[3] = _mm256_unpackhi_epi64(A, B);
}

/* Transposes 16 bytes of each of eight blocks that lie so many bytes apart. */
INLINE void words_of_blocks(const uint8_t *p, int apart, __m256i out[4]) {
    __m256i in[4];
#pragma GCC unroll 4
    for (int b = 0; b < 4; b++) {
        in[b] = load_two(p + b * apart, p + (b + 4) * apart);
    }
    transpose_words(in, out);
}

/* The lower four bits of one half of each block of Q4_K or Q5_K, whose bytes each have levels of two blocks. */
INLINE void nibbles_of_k(const uint8_t *p, __m256i out[4]) {
    __m256i a = load_two(p, p + 64), b = load_two(p + 32, p + 96);
#pragma GCC unroll 2
    for (int j = 0; j < 4; j += 2) {
        __m256i both = j ? _mm256_unpackhi_epi32(a, b) : _mm256_unpacklo_epi32(a, b), upper = _mm256_srli_epi16(both, 4);
        out[j] = masked(_mm256_unpacklo_epi32(both, upper), 0x0f0f0f0f);
        out[j + 1] = masked(_mm256_unpackhi_epi32(both, upper), 0x0f0f0f0f);
    }
}

/* Bit b of each of four bytes, in lane b and at place `to` of that byte. */
INLINE __m256i bit_of_block(const uint8_t *p, int to) {
    return _mm256_slli_epi32(fields_of(p, _mm256_setr_epi32(0, 1, 2, 3, 4, 5, 6, 7), 0x01010101), to);
}

/* Four bytes have two bits for each of blocks 0..3, and the four 32 bytes on for the others. */
INLINE __m256i two_bits_of_block(const uint8_t *p) {
    __m256i words = _mm256_blend_epi32(_mm256_set1_epi32((int)word_at(p)), _mm256_set1_epi32((int)word_at(p + 32)), 0xf0);
    return masked(_mm256_srlv_epi32(words, _mm256_setr_epi32(0, 2, 4, 6, 0, 2, 4, 6)), 0x03030303);
}

/* One half of each block of Q6_K. */
INLINE void levels_of_q6(const uint8_t *p, __m256i out[4]) {
    __m256i in[4], high = load_two(p + 128, p + 160);
#pragma GCC unroll 4
    for (int b = 0; b < 4; b++) {
        const uint8_t *low = p + 32 * (b % 2);
        in[b] = _mm256_or_si256(bits_of(load_two(low, low + 64), b / 2 * 4, 15), bits_moved(high, 2 * b, 4, 48));
    }
    transpose_words(in, out);
}

/* Types whose bytes have a level of each half of a block are transposed before they are split, which halves the work. */
INLINE void levels_of_nibbles(int type, const uint8_t *p, __m256i out[8]) {
    int apart = type == IQ4_XS ? 16 : type_bytes(type);
    __m256i words[4], fifth[4];
    p += type == IQ4_XS ? 8 : apart - 16;
    words_of_blocks(p, apart, words);
    if (level_bits(type) == 5) {
        words_of_blocks(p - 4, apart, fifth);
    }
#pragma GCC unroll 8
    for (int j = 0; j < 8; j++) {
        out[j] = bits_of(words[j % 4], j / 4 * 4, 15);
        if (is_signed(type)) {
            __m256i table = _mm256_add_epi8(_mm256_broadcastsi128_si256(table_of(type)), _mm256_set1_epi8((char)band_zero(type)));
            out[j] = _mm256_shuffle_epi8(table, out[j]);
        } else if (level_bits(type) == 5) {
            int at = 0x01010101 * (j / 2), on = 0x04040404;
            __m256i places = _mm256_setr_epi32(at, at + on, at + 2 * on, at + 3 * on, at, at + on, at + 2 * on, at + 3 * on);
            __m256i bit = _mm256_set1_epi32((int)(0x08040201u << j % 2 * 4));
            __m256i set = _mm256_cmpeq_epi8(_mm256_and_si256(_mm256_shuffle_epi8(fifth[0], places), bit), bit);
            out[j] = _mm256_or_si256(out[j], masked(set, 0x10101010));
        }
    }
}

/* A byte of NVFP4 has levels j and j + 8 of one half. */
INLINE void levels_of_nvfp4(const uint8_t *p, __m256i out[8]) {
    __m256i table = _mm256_add_epi8(_mm256_broadcastsi128_si256(table_of(NVFP4)), _mm256_set1_epi8((char)band_zero(NVFP4)));
    __m256i blocks[4], words[4];
#pragma GCC unroll 4
    for (int b = 0; b < 4; b++) {
        const uint8_t *at = p + 4 + 36 * (b / 2) + 16 * (b % 2);
        blocks[b] = load_two(at, at + 72);
    }
    transpose_words(blocks, words);
#pragma GCC unroll 8
    for (int j = 0; j < 8; j++) {
        out[j] = _mm256_shuffle_epi8(table, bits_of(words[j / 4 * 2 + j % 2], j / 2 % 2 * 4, 15));
    }
}

/* Register j gets levels 4 j to 4 j + 3 of each block, plus band_zero. */
INLINE void band_levels(int type, const uint8_t *p, __m256i out[8]) {
    switch (type) {
        case Q2_K: case Q3_K: break;
        case Q4_K: nibbles_of_k(p + 16, out), nibbles_of_k(p + 32, out + 4); break;
        case Q5_K: nibbles_of_k(p + 48, out), nibbles_of_k(p + 64, out + 4); break;
        case Q6_K: levels_of_q6(p, out), levels_of_q6(p + 16, out + 4); break;
        case Q8_0: words_of_blocks(p + 2, 34, out), words_of_blocks(p + 18, 34, out + 4); break;
        case NVFP4: levels_of_nvfp4(p, out); break;
        default: levels_of_nibbles(type, p, out);
    }
#pragma GCC unroll 8
    for (int j = 0; j < 8; j++) {
        switch (type) {
            case Q2_K: out[j] = two_bits_of_block(p + 16 + 4 * j); break;
            case Q3_K: out[j] = _mm256_or_si256(two_bits_of_block(p + 32 + 4 * j), bit_of_block(p + 4 * j, 2)); break;
            case Q5_K: out[j] = _mm256_or_si256(out[j], bit_of_block(p + 16 + 4 * j, 4)); break;
            case Q8_0: out[j] = _mm256_xor_si256(out[j], _mm256_set1_epi8((char)band_zero(type))); break;
            default: break;
        }
    }
}

/* The same for a coded type. */
INLINE void coded_band_levels(int type, const uint8_t *p, const struct coded *c, __m256i out[8]) {
#pragma GCC unroll 4
    for (int group = 0; group < 4; group++) {
        __m256i left = group_levels(type, p, c, 0, group, band_zero(type)), right = group_levels(type, p, c, 1, group, band_zero(type));
        out[2 * group] = ALTERNATE_WORDS(left, right, 0);
        out[2 * group + 1] = ALTERNATE_WORDS(left, right, 1);
    }
}

/* For i8mm, register b gets the levels of block b instead. */
INLINE void levels_by_block(int type, const uint8_t *p, const struct coded *c, __m256i out[8]) {
    if (is_coded(type)) {
        coded_band_levels(type, p, c, out);
        __m256i firsts[4], seconds[4];
        transpose_words(out, firsts);
        transpose_words(out + 4, seconds);
#pragma GCC unroll 4
        for (int b = 0; b < 4; b++) {
            out[b] = _mm256_permute2x128_si256(firsts[b], seconds[b], 0x20);
            out[b + 4] = _mm256_permute2x128_si256(firsts[b], seconds[b], 0x31);
        }
        return;
    }
#pragma GCC unroll 8
    for (int b = 0; b < 8; b++) {
        out[b] = levels_at(type, p + b / type_parts(type) * type_bytes(type), b % type_parts(type));
    }
}
