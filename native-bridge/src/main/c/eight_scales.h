/* The scales of eight blocks of a row, each in a lane. */
#ifndef EIGHT_SCALES_H
#define EIGHT_SCALES_H

#include "blocks.h"

/* What struct scale has for one block, for eight. */
struct eight_scales {
    __m256 scale, constant;
    __m256i halves[2], factors[2];
};

/* Eight half-precision numbers that lie `bytes` apart. Each load begins where it has its number in the right lane already. */
INLINE __m256 eight_halves(const uint8_t *p, int bytes) {
#define WITH(halves, i) _mm_blend_epi16(halves, load16(p + i * (bytes - 2)), 1 << i)
    return _mm256_cvtph_ps(WITH(WITH(WITH(WITH(WITH(WITH(WITH(load16(p), 1), 2), 3), 4), 5), 6), 7));
#undef WITH
}

/* The first bytes of eight blocks of MXFP4, which lie 17 bytes apart. Each load begins where it has its byte in the right lane already. */
INLINE __m256i eight_exponents(const uint8_t *p) {
#define WITH(words, i) _mm256_blend_epi32(words, load32(p + i * (17 - 4)), 1 << i)
    return _mm256_and_si256(WITH(WITH(WITH(WITH(WITH(WITH(WITH(load32(p), 1), 2), 3), 4), 5), 6), 7), _mm256_set1_epi32(255));
#undef WITH
}

/* One load. For 128 bits the compiler would load and shuffle. */
INLINE __m128i word_four_times(const uint8_t *p) { return _mm256_castsi256_si128(now(_mm256_set1_epi32((int)word_at(p)))); }

/* Bytes from..from+3 of each half of a register, as eight floats. */
INLINE __m256 eight_bytes(__m256i bytes, int from) {
    int i = from - 256; /* An index of 255 gives zero. */
    return _mm256_cvtepi32_ps(_mm256_shuffle_epi8(bytes, _mm256_setr_epi32(i, i + 1, i + 2, i + 3, i, i + 1, i + 2, i + 3)));
}

/* The scales and constants of a block of Q4_K or Q5_K, as scales_of_k has them. */
INLINE void eight_scales_of_k(const uint8_t *p, struct eight_scales *s) {
    __m256i head = _mm256_broadcastsi128_si256(load16(p));
    __m256i low = _mm256_shuffle_epi8(head, _mm256_setr_epi32(0, 0x07060504, 0x0b0a0908, 0, 0, 0x0f0e0d0c, 0x0f0e0d0c, 0));
    low = _mm256_srlv_epi32(low, _mm256_setr_epi32(0, 0, 0, 0, 0, 0, 4, 0));
    __m256i both = _mm256_or_si256(_mm256_and_si256(low, _mm256_setr_epi32(0, 0x3f3f3f3f, 0x3f3f3f3f, 0, 0, 0x0f0f0f0f, 0x0f0f0f0f, 0)),
        _mm256_and_si256(_mm256_srli_epi16(head, 2), _mm256_setr_epi32(0, 0, 0, 0, 0, 0x30303030, 0x30303030, 0)));
    __m256 pairs = _mm256_cvtph_ps(_mm_xor_si128(word_four_times(p), _mm_set1_epi32(INT32_MIN)));
    s->scale = _mm256_mul_ps(_mm256_moveldup_ps(pairs), eight_bytes(both, 4));
    s->constant = _mm256_mul_ps(_mm256_movehdup_ps(pairs), eight_bytes(both, 8));
}

/*
 * The same with SPLIT_SIGNS, for sums that are multiplied by halves[0] while they are widened. That costs nothing, and changes no bit,
 * since both products are exact. One multiplication joins the bit fields, to 4 times each scale and 16 times each factor of the constant.
 */
INLINE struct eight_scales eight_scales_for_widening(const uint8_t *p) {
    __m256i bytes = _mm256_shuffle_epi8(_mm256_broadcastsi128_si256(load16(p)),
        _mm256_setr_epi32(0x00080004, 0x00090005, 0x000a0006, 0x000b0007, 0x080c040c, 0x090d050d, 0x0a0e060e, 0x0b0f070f));
    __m256i fields = _mm256_and_si256(bytes, _mm256_set_m128i(_mm_set1_epi32((int)0xc0f0c00f), _mm_set1_epi32(0x003f003f)));
    __m256i both = sums_of_two(fields, _mm256_set_m128i(_mm_set1_epi32(0x04010104), _mm_set1_epi32(0x00100004)));
    __m256i twice = _mm256_setr_epi64x(0x0504050401000100, 0x0d0c0d0c09080908, 0x0504050401000100, 0x0d0c0d0c09080908);
    __m256 pairs = _mm256_mul_ps(_mm256_cvtph_ps(word_four_times(p)),
        _mm256_setr_ps(0.25f, -0.0625f, 0.25f, -0.0625f, 0.25f, -0.0625f, 0.25f, -0.0625f));
    return (struct eight_scales){.scale = _mm256_moveldup_ps(pairs), .halves = {_mm256_shuffle_epi8(both, twice)},
        .constant = _mm256_mul_ps(_mm256_movehdup_ps(pairs), _mm256_cvtepi32_ps(_mm256_srai_epi32(both, 16)))};
}

/* Eight bit fields of the word at p. */
INLINE __m256i fields_of(const uint8_t *p, __m256i shifts, int mask) {
    return _mm256_and_si256(_mm256_srlv_epi32(_mm256_set1_epi32((int)word_at(p)), shifts), _mm256_set1_epi32(mask));
}

/*
 * The 16 scales of four blocks of NVFP4. A byte of E4M3, moved up by seven bits, is a half-precision number that is 256 times too small,
 * also where it is subnormal. Levels are doubled, and NaN is read as 0.
 */
INLINE void eight_scales_of_nvfp4(const uint8_t *p, struct eight_scales *s) {
#define WITH(words, i) _mm256_blend_epi32(words, load32(p + i * (36 - 4)), 1 << i)
    __m256i bytes = WITH(WITH(WITH(load32(p), 1), 2), 3);
#undef WITH
    bytes = _mm256_andnot_si256(_mm256_cmpeq_epi8(bytes, _mm256_set1_epi8(0x7f)), bytes);
    __m256i digits = _mm256_set1_epi32(0x3f803f80);
    __m128i firsts = _mm256_castsi256_si128(_mm256_and_si256(_mm256_slli_epi16(bytes, 7), digits));
    __m128i seconds = _mm256_castsi256_si128(_mm256_and_si256(_mm256_srli_epi16(bytes, 1), digits));
    s->scale = _mm256_mul_ps(_mm256_cvtph_ps(firsts), _mm256_set1_ps(128));
    s->constant = _mm256_mul_ps(_mm256_cvtph_ps(seconds), _mm256_set1_ps(128));
}

INLINE struct eight_scales eight_scales_at(int type, const uint8_t *p) {
    struct eight_scales s;
    int bytes = type_bytes(type), parts = type_parts(type);
    if (parts == 1 && type != MXFP4) {
        s.scale = eight_halves(p, bytes);
        if (has_constant(type)) {
            s.constant = eight_halves(p + 2, bytes);
        }
    } else if (type == NVFP4) {
        eight_scales_of_nvfp4(p, &s);
    } else if (type == Q4_K || type == Q5_K) {
        eight_scales_of_k(p, &s);
    } else if (type == Q6_K) {
        __m256i both = _mm256_cvtepi8_epi16(load16(p + 192));
        s.scale = _mm256_movehdup_ps(_mm256_cvtph_ps(word_four_times(p + 206)));
        s.halves[0] = _mm256_srai_epi32(_mm256_slli_epi32(both, 16), 16);
        s.halves[1] = _mm256_srai_epi32(both, 16);
    } else if (type == Q2_K) {
        __m256i both = _mm256_cvtepi16_epi32(load16(p)), fifteen = _mm256_set1_epi32(15);
        __m256 pairs = _mm256_cvtph_ps(_mm_xor_si128(word_four_times(p + 80), _mm_set1_epi32(INT32_MIN)));
        s.scale = _mm256_moveldup_ps(pairs);
        s.constant = _mm256_movehdup_ps(pairs);
#pragma GCC unroll 2
        for (int half = 0; half < 2; half++) {
            s.halves[half] = _mm256_and_si256(_mm256_srai_epi32(both, 8 * half), fifteen);
            s.factors[half] = _mm256_and_si256(_mm256_srai_epi32(both, 8 * half + 4), fifteen);
        }
    } else if (type == Q3_K) {
        __m256i bytes = _mm256_broadcastsi128_si256(load16(p + 94)); /* The scales begin at byte 2 of these. */
        __m256i low = _mm256_shuffle_epi8(bytes, _mm256_setr_epi32(0x302, 0x504, 0x706, 0x908, 0x302, 0x504, 0x706, 0x908));
        low = bits_of(_mm256_srlv_epi32(low, _mm256_setr_epi32(0, 0, 0, 0, 4, 4, 4, 4)), 0, 15);
        __m256i high = fields_of(p + 104, _mm256_setr_epi32(0, 16, 2, 18, 4, 20, 6, 22), 0x303);
        __m256i both = _mm256_add_epi8(_mm256_or_si256(low, _mm256_slli_epi32(high, 4)), _mm256_set1_epi8(-32));
        s.scale = _mm256_set1_ps(half_at(p + 108));
        s.halves[0] = _mm256_srai_epi32(_mm256_slli_epi32(both, 24), 24);
        s.halves[1] = _mm256_srai_epi32(_mm256_slli_epi32(both, 16), 24);
    } else if (type == IQ4_XS) {
        __m256i low = fields_of(p + 4, _mm256_setr_epi32(0, 4, 8, 12, 16, 20, 24, 28), 15);
        __m256i high = fields_of(p, _mm256_setr_epi32(12, 14, 16, 18, 20, 22, 24, 26), 48);
        __m256i inner = _mm256_sub_epi32(_mm256_or_si256(low, high), _mm256_set1_epi32(32));
        s.scale = _mm256_mul_ps(_mm256_set1_ps(half_at(p)), _mm256_cvtepi32_ps(inner));
    } else { /* MXFP4, as in scale_at: exponents 0 and 1 give subnormal numbers. */
        __m256i e = eight_exponents(p), one = _mm256_set1_epi32(1);
        s.scale = _mm256_castsi256_ps(
            _mm256_max_epi32(_mm256_slli_epi32(_mm256_sub_epi32(e, one), 23), _mm256_slli_epi32(_mm256_add_epi32(e, one), 21)));
    }
    return s;
}

#endif
