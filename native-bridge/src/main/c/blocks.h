/* What each quantised type's bytes mean: 32 values at a time, as ggml-common.h lays them out; kernel/scalar says the same in Java. */
#ifndef BLOCKS_H
#define BLOCKS_H

#include <string.h>

#include "simd.h"

/* As GGUF numbers them. */
enum {
    F32 = 0, F16 = 1, Q4_0 = 2, Q4_1 = 3, Q5_0 = 6, Q5_1 = 7, Q8_0 = 8, Q2_K = 10, Q3_K = 11, Q4_K = 12, Q5_K = 13, Q6_K = 14,
    IQ2_XXS = 16, IQ2_XS = 17, IQ3_XXS = 18, IQ1_S = 19, IQ4_NL = 20, IQ3_S = 21, IQ2_S = 22, IQ4_XS = 23, IQ1_M = 29, BF16 = 30, MXFP4 = 39,
    NVFP4 = 40, Q1_0 = 41, Q2_0 = 42, F8_E4M3 = 43
};

/* Everything here is called with a constant type, and comes down to that type's few instructions. */

INLINE int type_bytes(int type) {
    switch (type) {
        case Q4_0: case Q1_0: case Q2_0: return 18;
        case Q4_1: return 20;
        case Q5_0: return 22;
        case Q5_1: return 24;
        case Q8_0: return 34;
        case NVFP4: return 36;
        case Q2_K: return 84;
        case Q3_K: return 110;
        case Q4_K: return 144;
        case Q5_K: return 176;
        case Q6_K: return 210;
        case IQ4_NL: return 18;
        case IQ4_XS: return 136;
        case IQ3_S: return 110;
        case IQ3_XXS: return 98;
        case IQ2_S: return 82;
        case IQ2_XS: return 74;
        case IQ2_XXS: return 66;
        case IQ1_M: return 56;
        case IQ1_S: return 50;
        default: return 17; /* MXFP4 */
    }
}

/* Bytes of a weight of the types without blocks. */
INLINE int float_bytes(int type) { return type == F32 ? 4 : type == F8_E4M3 ? 1 : 2; }

/* Blocks of 32 in a block of the type. */
INLINE int type_parts(int type) { return type == Q1_0 ? 4 : type == Q2_0 || type == NVFP4 ? 2 : type_bytes(type) > type_bytes(Q8_0) ? 8 : 1; }

/* Whether activations are scaled by powers of two for a type: those in blocks of 256. ActivationScale.java says why. */
INLINE int takes_powers(int type) { return type_parts(type) == 8; }

/* Whether levels are doubled E2M1 numbers, -12..12. */
INLINE int is_fp4(int type) { return type == MXFP4 || type == NVFP4; }

/* Whether levels are read as signed bytes; else they are 0..127 and zero_level is taken away. */
INLINE int is_signed(int type) { return type == Q8_0 || type == IQ4_NL || type == IQ4_XS || is_fp4(type); }

INLINE int zero_level(int type) {
    switch (type) {
        case Q3_K: return 4;
        case Q4_0: return 8;
        case Q5_0: case IQ3_S: case IQ1_M: case IQ1_S: return 16;
        case Q6_K: case IQ3_XXS: return 32;
        case IQ2_XXS: case IQ2_XS: case IQ2_S: return 64;
        default: return 0;
    }
}

/* Rows multiply levels as 2^this above their value; -1 where they multiply them as they are. */
INLINE int bias_shift(int type) {
    return is_signed(type) ? (UNSIGNED_WEIGHTS ? 7 : -1) : zero_level(type) ? __builtin_ctz(zero_level(type)) : -1;
}

/* Bits of a level as it is read; 8 where levels are signed. */
INLINE int level_bits(int type) {
    switch (type) {
        case Q2_K: return 2;
        case Q3_K: return 3;
        case Q4_0: case Q4_1: case Q4_K: return 4;
        case Q5_0: case Q5_1: case Q5_K: case IQ3_S: case IQ1_M: case IQ1_S: return 5;
        case Q6_K: case IQ3_XXS: return 6;
        case IQ2_XXS: case IQ2_XS: case IQ2_S: return 7;
        default: return 8;
    }
}

/* Whether the halves of a block each have an integer scale. */
INLINE int has_halves(int type) { return type == Q2_K || type == Q3_K || type == Q6_K || type == IQ2_XS || type == IQ2_S || type == IQ1_M; }

/* Whether the halves of a block are summed apart. */
INLINE int sums_halves(int type) { return has_halves(type) || type == NVFP4; }

/* Whether a constant is added. Q2_K's has an integer factor per half. NVFP4's is the scale of its second half. */
INLINE int has_constant(int type) {
    return type == Q4_1 || type == Q5_1 || type == Q4_K || type == Q5_K || type == Q2_K || type == NVFP4;
}

INLINE float half_at(const uint8_t *p) {
    uint16_t bits;
    memcpy(&bits, p, sizeof bits);
    return _cvtsh_ss(bits);
}

INLINE uint32_t word_at(const uint8_t *p) {
    uint32_t word;
    memcpy(&word, p, sizeof word);
    return word;
}

INLINE __m256i load32(const uint8_t *p) { return _mm256_loadu_si256((const __m256i *)p); }
INLINE __m128i load16(const uint8_t *p) { return _mm_loadu_si128((const __m128i *)p); }

/* 16 bytes of p and 16 of q. */
INLINE __m256i load_two(const uint8_t *p, const uint8_t *q) { return _mm256_set_m128i(load16(q), load16(p)); }

/* Bits by..by+7 of each byte below mask. */
INLINE __m256i bits_of(__m256i bytes, int by, int mask) {
    return _mm256_and_si256(_mm256_srli_epi16(bytes, by), _mm256_set1_epi8((char)mask));
}

/* Bits of each byte moved from one place to another, where mask leaves them. */
INLINE __m256i bits_moved(__m256i bytes, int from, int to, int mask) {
    __m256i moved = from > to ? _mm256_srli_epi16(bytes, from - to) : _mm256_slli_epi16(bytes, to - from);
    return _mm256_and_si256(moved, _mm256_set1_epi8((char)mask));
}

/* Lower halves of 16 bytes, then upper halves. */
INLINE __m256i nibbles(const uint8_t *p) {
    __m128i pairs = load16(p);
    return _mm256_and_si256(_mm256_set_m128i(_mm_srli_epi16(pairs, 4), pairs), _mm256_set1_epi8(15));
}

/* 16 in byte j where that byte has bit j mod 8 set. */
INLINE __m256i sixteen_where_set(__m256i bytes) {
    __m256i bit = _mm256_set1_epi64x((long long)0x8040201008040201);
#ifdef __aarch64__
    return _mm256_and_si256(_mm256_cmpeq_epi8(_mm256_and_si256(bytes, bit), bit), _mm256_set1_epi8(16));
#else
    /* Bit 7 is the sign, and turns -16 into 16. */
    return _mm256_sign_epi8(_mm256_set1_epi64x((long long)0xf010101010101010), _mm256_and_si256(bytes, bit));
#endif
}

/* 16 in byte j where bit j is set. */
INLINE __m256i sixteens(uint32_t bits) {
#ifdef __AVX512BW__
    return _mm256_maskz_set1_epi8(bits, 16);
#else
    return sixteen_where_set(_mm256_shuffle_epi8(_mm256_set1_epi32((int)bits),
        _mm256_setr_epi64x(0, 0x0101010101010101, 0x0202020202020202, 0x0303030303030303)));
#endif
}

INLINE __m128i table_of(int type) {
    return is_fp4(type) ? _mm_setr_epi8(0, 1, 2, 3, 4, 6, 8, 12, 0, -1, -2, -3, -4, -6, -8, -12)
                        : _mm_setr_epi8(-127, -104, -83, -65, -49, -35, -22, -10, 1, 13, 25, 38, 53, 69, 89, 113);
}

INLINE __m256i looked_up(__m256i indices, int type) {
    return _mm256_shuffle_epi8(_mm256_broadcastsi128_si256(table_of(type)), indices);
}

/* The 32 levels of part i of the block at p, signed, or with zero_level not yet taken away. */
INLINE __m256i levels_at(int type, const uint8_t *p, int i) {
    switch (type) {
        case Q8_0: return load32(p + 2);
        case Q4_0: return nibbles(p + 2);
        case Q4_1: return nibbles(p + 4);
        case Q5_0: return _mm256_or_si256(nibbles(p + 6), sixteens(word_at(p + 2)));
        case Q5_1: return _mm256_or_si256(nibbles(p + 8), sixteens(word_at(p + 4)));
        case IQ4_NL: return looked_up(nibbles(p + 2), IQ4_NL);
        case IQ4_XS: return looked_up(nibbles(p + 8 + 16 * i), IQ4_XS);
        case MXFP4: return looked_up(nibbles(p + 1), MXFP4);
        case NVFP4: { /* Eight bytes hold a half. */
            __m256i low = _mm256_broadcastsi128_si256(load16(p + 4 + 16 * i)), high = _mm256_srli_epi16(low, 4);
            __m256i both = _mm256_blend_epi32(_mm256_unpacklo_epi64(low, high), _mm256_unpackhi_epi64(low, high), 0xf0);
            return looked_up(bits_of(both, 0, 15), NVFP4);
        }
        case Q4_K: return bits_of(load32(p + 16 + 32 * (i / 2)), 4 * (i % 2), 15);
        case Q5_K: return _mm256_or_si256(bits_of(load32(p + 48 + 32 * (i / 2)), 4 * (i % 2), 15), bits_moved(load32(p + 16), i, 4, 16));
        case Q6_K: {
            __m256i low = bits_of(load32(p + 64 * (i / 4) + 32 * (i % 2)), i % 4 < 2 ? 0 : 4, 15);
            return _mm256_or_si256(low, bits_moved(load32(p + 128 + 32 * (i / 4)), 2 * (i % 4), 4, 48));
        }
        case Q3_K: {
            __m256i low = bits_of(load32(p + 32 + 32 * (i / 4)), 2 * (i % 4), 3);
            return _mm256_or_si256(low, bits_moved(load32(p), i, 2, 4));
        }
        default: /* Q2_K */
            return bits_of(load32(p + 16 + 32 * (i / 4)), 2 * (i % 4), 3);
    }
}

/* What a block's integers are multiplied by. */
struct scale {
    float scale, constant;
    int halves[2], factors[2];
};

/* The eight scales (low) and the eight factors of the constant (high) of Q4_K and Q5_K, 6 bits each in 12 bytes, as bytes. */
INLINE void scales_of_k(const uint8_t *p, uint64_t *scales, uint64_t *factors) {
    uint32_t a = word_at(p), b = word_at(p + 4), c = word_at(p + 8);
    uint32_t upper_scales = (c & 0x0f0f0f0f) | (a >> 2 & 0x30303030);
    uint32_t upper_factors = (c >> 4 & 0x0f0f0f0f) | (b >> 2 & 0x30303030);
    *scales = (uint64_t)upper_scales << 32 | (a & 0x3f3f3f3f);
    *factors = (uint64_t)upper_factors << 32 | (b & 0x3f3f3f3f);
}

INLINE struct scale scale_at(int type, const uint8_t *p, int i) {
    struct scale s = {0, 0, {0, 0}, {0, 0}};
    switch (type) {
        case Q4_1: case Q5_1:
            s.constant = half_at(p + 2);
            s.scale = half_at(p);
            break;
        case Q4_K: case Q5_K: {
            uint64_t scales, factors;
            scales_of_k(p + 4, &scales, &factors);
            s.scale = half_at(p) * (float)(int)(scales >> 8 * i & 63);
            s.constant = -half_at(p + 2) * (float)(int)(factors >> 8 * i & 63);
            break;
        }
        case Q6_K:
            s.scale = half_at(p + 208);
            s.halves[0] = (int8_t)p[192 + 2 * i];
            s.halves[1] = (int8_t)p[193 + 2 * i];
            break;
        case Q3_K:
            s.scale = half_at(p + 108);
            for (int half = 0; half < 2; half++) {
                int at = 2 * i + half;
                s.halves[half] = ((p[96 + at % 8] >> (at < 8 ? 0 : 4) & 15) | (p[104 + at % 4] >> 2 * (at / 4) & 3) << 4) - 32;
            }
            break;
        case Q2_K:
            s.scale = half_at(p + 80);
            s.constant = -half_at(p + 82);
            for (int half = 0; half < 2; half++) {
                s.halves[half] = p[2 * i + half] & 15;
                s.factors[half] = p[2 * i + half] >> 4;
            }
            break;
        case IQ4_XS: {
            int high = p[2 + i / 4] >> 2 * (i % 4) & 3;
            s.scale = half_at(p) * (float)(((p[4 + i / 2] >> 4 * (i % 2) & 15) | high << 4) - 32);
            break;
        }
        case MXFP4: { /* 2^(e - 128); no NaN for 255, as in ggml */
            uint32_t bits = p[0] < 2 ? 0x00200000u << p[0] : (uint32_t)(p[0] - 1) << 23;
            memcpy(&s.scale, &bits, sizeof bits);
            break;
        }
        default: s.scale = half_at(p); /* Q8_0, Q4_0, Q5_0, IQ4_NL */
    }
    return s;
}

#endif
