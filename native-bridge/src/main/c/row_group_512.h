/* A group of 16 blocks of one row in registers of 512 bits. rows_512.h includes this file. */

/* Asks for memory between two loads, and keeps the compiler from gathering requests: those that come in a burst wait for each other. */
INLINE void ask_between(const uint8_t *p) {
    ask(p);
    __asm__ volatile("" ::: "memory");
}

/* Sums of products of 16 blocks, apart for the first and the second half of each block. */
struct products {
    i16s half[2];
};

/*
 * 16 blocks' levels, eight registers of two blocks each. In order: register i has block 2 i below and 2 i + 1 above. In quads:
 * registers 2 i and 2 i + 1 have the first and the second halves of a quad of blocks (activations.h); their products can be added
 * before anything crosses lanes.
 */
struct levels {
    __m512i v[8];
};

/* Whether a type's levels come in quads. */
INLINE int in_quads(int type) { return type == Q4_0 || type == IQ4_NL || type == Q4_K || type == Q5_K; }

INLINE __m512i load64(const uint8_t *p) { return _mm512_loadu_si512(p); }

/* 16 bytes from byte `first` (even) on of each of four blocks of 18 bytes that lie 36 apart, from the 128 bytes of a and b. */
INLINE __m512i words_of_four(__m512i a, __m512i b, int first) {
    static const int16_t PLACES[32] __attribute__((aligned(64))) = {0, 1, 2, 3, 4, 5, 6, 7, 18, 19, 20, 21, 22, 23, 24, 25, 36, 37, 38, 39,
        40, 41, 42, 43, 54, 55, 56, 57, 58, 59, 60, 61};
    __m512i places = _mm512_add_epi16(_mm512_load_si512(PLACES), _mm512_set1_epi16((short)(first / 2)));
    return _mm512_permutex2var_epi16(a, places, b);
}

/* (a & mask) | (b & ~mask) */
INLINE __m512i bits_from(__m512i mask, __m512i a, __m512i b) { return _mm512_ternarylogic_epi32(mask, a, b, 0xca); }

/* asks: whether it prefetches each line; only Q8_0 can do without. */
INLINE struct levels levels_of(int type, int asks, const uint8_t *p) {
    struct levels q;
    __m512i fifteen = _mm512_set1_epi8(15);
    int bytes = type_bytes(type), parts = type_parts(type);
    if (type == Q4_0 || type == IQ4_NL) {
#pragma GCC unroll 2
        for (int i = 0; i < 2; i++, p += 8 * bytes) {
            for (int line = 0; line < 3; line++) {
                ask(p + 64 * line); /* not between: the scales come from the same loads */
            }
            __m512i low = load64(p), high = load64(p + 64);
            __m512i even = words_of_four(low, high, 2);
            __m512i odd = _mm512_inserti32x4(words_of_four(low, high, 20), load16(p + 128), 3); /* few loads: memory keeps them waiting */
            q.v[4 * i] = _mm512_and_si512(even, fifteen);
            q.v[4 * i + 1] = _mm512_and_si512(_mm512_srli_epi16(even, 4), fifteen);
            q.v[4 * i + 2] = _mm512_and_si512(odd, fifteen);
            q.v[4 * i + 3] = _mm512_and_si512(_mm512_srli_epi16(odd, 4), fifteen);
        }
        if (type == IQ4_NL) { /* the table's entries + 128 */
            __m512i table = _mm512_broadcast_i32x4(_mm_xor_si128(_mm_set1_epi8((char)128), table_of(IQ4_NL)));
#pragma GCC unroll 8
            for (int i = 0; i < 8; i++) {
                q.v[i] = _mm512_shuffle_epi8(table, q.v[i]);
            }
        }
        return q;
    }
    if (type == Q4_K || type == Q5_K) {
#pragma GCC unroll 2
        for (int i = 0; i < 2; i++, p += bytes) {
            const uint8_t *nibbles = p + (type == Q4_K ? 16 : 48);
            ask_between(p);
            __m512i a = load64(nibbles);
            ask_between(p + 64);
            __m512i b = load64(nibbles + 64);
            ask_between(p + 128);
            __m512i first = _mm512_shuffle_i64x2(a, b, 0x88), second = _mm512_shuffle_i64x2(a, b, 0xdd);
            q.v[4 * i] = _mm512_and_si512(first, fifteen);
            q.v[4 * i + 1] = _mm512_and_si512(second, fifteen);
            q.v[4 * i + 2] = _mm512_and_si512(_mm512_srli_epi16(first, 4), fifteen);
            q.v[4 * i + 3] = _mm512_and_si512(_mm512_srli_epi16(second, 4), fifteen);
            if (type == Q5_K) { /* bit b of a byte is block b's; turned to bit 4 */
                __m512i sixteen = _mm512_set1_epi8(16);
                __m512i even = _mm512_setr_epi32(4, 4, 4, 4, 2, 2, 2, 2, 0, 0, 0, 0, -2, -2, -2, -2);
                __m512i odd = _mm512_sub_epi32(even, _mm512_set1_epi32(1));
                __m512i tops[2] = {_mm512_broadcast_i32x4(load16(p + 16)), _mm512_broadcast_i32x4(load16(p + 32))};
#pragma GCC unroll 2
                for (int half = 0; half < 2; half++) {
                    q.v[4 * i + half] = bits_from(sixteen, _mm512_rolv_epi32(tops[half], even), q.v[4 * i + half]);
                    q.v[4 * i + 2 + half] = bits_from(sixteen, _mm512_rolv_epi32(tops[half], odd), q.v[4 * i + 2 + half]);
                }
            }
        }
        return q;
    }
    if (type == Q6_K) {
        __m512i low = _mm512_inserti64x4(_mm512_set1_epi16(4), _mm256_set1_epi16(2), 1);
        __m512i high = _mm512_inserti64x4(_mm512_setzero_si512(), _mm256_set1_epi16(2), 1), most = _mm512_set1_epi8(63);
#pragma GCC unroll 4
        for (int i = 0; i < 4; i++) {
            const uint8_t *block = p + i / 2 * bytes;
            ask_between(p + i * bytes / 2);
            ask_between(p + i * bytes / 2 + bytes / 4);
            __m512i nibbles = load64(block + 64 * (i % 2));
            __m512i tops = _mm512_broadcast_i64x4(load32(block + 128 + 32 * (i % 2)));
            q.v[2 * i] = _mm512_and_si512(bits_from(fifteen, nibbles, _mm512_sllv_epi16(tops, low)), most);
            q.v[2 * i + 1] =
                _mm512_and_si512(bits_from(fifteen, _mm512_srli_epi16(nibbles, 4), _mm512_srlv_epi16(tops, high)), most);
        }
        return q;
    }
#pragma GCC unroll 8
    for (int i = 0; i < 8; i++) {
        int a = 2 * i, b = 2 * i + 1;
        if ((type == Q8_0 && asks) || type == Q2_K) { /* others lose more by the compiler's tied hands than they gain */
            ask_between(p + a * bytes / parts);
        } else if (type != Q8_0) {
            ask(p + a * bytes / parts);
        }
        q.v[i] = _mm512_inserti64x4(_mm512_castsi256_si512(levels_at(type, p + a / parts * bytes, a % parts)),
            levels_at(type, p + b / parts * bytes, b % parts), 1);
        if (is_signed(type)) {
            q.v[i] = _mm512_xor_si512(q.v[i], _mm512_set1_epi8((char)128));
        }
    }
    return q;
}

/* From four registers with sums a, b, c, d each, to one: per 128 bits the four sums of what they have there. */
INLINE __m512i fold(__m512i a, __m512i b, __m512i c, __m512i d) {
    __m512i ab = _mm512_add_epi32(_mm512_unpacklo_epi32(a, b), _mm512_unpackhi_epi32(a, b));
    __m512i cd = _mm512_add_epi32(_mm512_unpacklo_epi32(c, d), _mm512_unpackhi_epi32(c, d));
    return _mm512_add_epi32(_mm512_unpacklo_epi64(ab, cd), _mm512_unpackhi_epi64(ab, cd));
}

/* levels: of 16 blocks in order; quads: the same in quads. */
INLINE struct products products_of(int type, const struct levels *q, const int8_t *levels, const int8_t *quads) {
    const int8_t *x = in_quads(type) ? quads : levels;
    struct products p;
    __m512i d[8];
    if (in_quads(type)) {
#pragma GCC unroll 4
        for (int i = 0; i < 4; i++) {
            d[i] = _mm512_dpbusd_epi32(_mm512_setzero_si512(), q->v[2 * i], _mm512_loadu_si512(x + 128 * i));
            d[i] = _mm512_dpbusd_epi32(d[i], q->v[2 * i + 1], _mm512_loadu_si512(x + 128 * i + 64));
        }
        /* blocks 0 1 8 9, 2 3 10 11, 4 5 12 13, 6 7 14 15 to their places */
        __m512i places = _mm512_setr_epi32(0, 1, 4, 5, 8, 9, 12, 13, 2, 3, 6, 7, 10, 11, 14, 15);
        p.half[0].v = _mm512_permutexvar_epi32(places, fold(d[0], d[1], d[2], d[3]));
        return p;
    }
#pragma GCC unroll 8
    for (int i = 0; i < 8; i++) {
        d[i] = _mm512_dpbusd_epi32(_mm512_setzero_si512(), q->v[i], _mm512_loadu_si512(x + 64 * i));
    }
    __m512i low = fold(d[0], d[1], d[2], d[3]), high = fold(d[4], d[5], d[6], d[7]);
    __m512i first = _mm512_shuffle_i32x4(low, high, 0x88), second = _mm512_shuffle_i32x4(low, high, 0xdd);
    /* blocks 0 2 4 6, 1 3 5 7, 8 10 12 14, 9 11 13 15 to their places */
    __m512i places = _mm512_setr_epi32(0, 4, 1, 5, 2, 6, 3, 7, 8, 12, 9, 13, 10, 14, 11, 15);
    if (has_halves(type)) {
        p.half[0].v = _mm512_permutexvar_epi32(places, first);
        p.half[1].v = _mm512_permutexvar_epi32(places, second);
    } else {
        p.half[0].v = _mm512_permutexvar_epi32(places, _mm512_add_epi32(first, second));
    }
    return p;
}

/* The scales of 16 blocks of 32, in lanes. */
struct scales {
    f16s scale, constant;
    i16s halves[2], factors[2];
};

/* Sixteen halves, bytes apart. */
INLINE f16s halves_apart(const uint8_t *p, int bytes) {
#define H(b) (short)(p[(b) * bytes] | p[(b) * bytes + 1] << 8)
    return f_of_halves16(
        _mm256_setr_epi16(H(0), H(1), H(2), H(3), H(4), H(5), H(6), H(7), H(8), H(9), H(10), H(11), H(12), H(13), H(14), H(15)));
#undef H
}

/* The scales of eight blocks of 18 bytes. */
INLINE __m128i halves_of_eight(const uint8_t *p) {
    __m512i places = _mm512_castsi128_si512(_mm_setr_epi16(0, 9, 18, 27, 36, 45, 54, 63));
    return _mm512_castsi512_si128(_mm512_permutex2var_epi16(_mm512_loadu_si512(p), places, _mm512_loadu_si512(p + 64)));
}

/* As scales_of_k, of two blocks at once: bytes of 16 scales below, 16 factors above. p: 16 bytes of each block. */
INLINE __m256i scales_of_two_k(__m256i p) {
    __m256i low = _mm256_shuffle_epi32(p, 0x99), both = _mm256_shuffle_epi32(p, 0xff);
    both = _mm256_srlv_epi32(both, _mm256_setr_epi32(0, 0, 0, 4, 0, 0, 0, 4));
    __m256i upper = _mm256_or_si256(_mm256_and_si256(both, _mm256_set1_epi8(15)),
        _mm256_and_si256(_mm256_srli_epi32(low, 2), _mm256_set1_epi8(0x30)));
    __m256i all = _mm256_blend_epi32(_mm256_and_si256(low, _mm256_set1_epi8(63)), upper, 0xcc);
    return _mm256_permutevar8x32_epi32(all, _mm256_setr_epi32(0, 2, 4, 6, 1, 3, 5, 7));
}

INLINE struct scales scales_at(int type, const uint8_t *p) {
    struct scales s;
    switch (type) {
        case Q4_0: case IQ4_NL:
            s.scale = f_of_halves16(_mm256_set_m128i(halves_of_eight(p + 8 * type_bytes(type)), halves_of_eight(p)));
            return s;
        case Q4_K: case Q5_K: {
            __m128i a = load16(p), b = load16(p + type_bytes(type));
            __m256i bytes = scales_of_two_k(_mm256_set_m128i(b, a));
            /* both blocks' scale, and their constant's turned */
            __m128 pair = _mm_xor_ps(_mm_cvtph_ps(_mm_unpacklo_epi32(a, b)), _mm_setr_ps(0.0f, -0.0f, 0.0f, -0.0f));
            __m512 four = _mm512_castps128_ps512(pair);
            __m512i scales = _mm512_inserti64x4(_mm512_setzero_si512(), _mm256_set1_epi32(2), 1);
            s.scale = f_mul((f16s){_mm512_permutexvar_ps(scales, four)}, f_of_bytes(_mm256_castsi256_si128(bytes)));
            s.constant = f_mul((f16s){_mm512_permutexvar_ps(_mm512_add_epi32(scales, _mm512_set1_epi32(1)), four)},
                f_of_bytes(_mm256_extracti128_si256(bytes, 1)));
            return s;
        }
        case Q8_0: case Q5_0:
            s.scale = halves_apart(p, type_bytes(type));
            return s;
        case Q4_1: case Q5_1:
            s.scale = halves_apart(p, type_bytes(type));
            s.constant = halves_apart(p + 2, type_bytes(type));
            return s;
        case Q6_K: {
            s.scale = f_halves(half_at(p + 208), half_at(p + 418));
            __m256i a = _mm256_cvtepi8_epi16(load16(p + 192)), b = _mm256_cvtepi8_epi16(load16(p + 402));
            __m512i both = _mm512_inserti64x4(_mm512_castsi256_si512(a), b, 1);
            s.halves[0] = (i16s){_mm512_srai_epi32(_mm512_slli_epi32(both, 16), 16)};
            s.halves[1] = (i16s){_mm512_srai_epi32(both, 16)};
            return s;
        }
        default: {
            float scale[16], constant[16];
            int halves[2][16], factors[2][16];
#pragma GCC unroll 16
            for (int b = 0; b < 16; b++) {
                struct scale one = scale_at(type, p + b / type_parts(type) * type_bytes(type), b % type_parts(type));
                scale[b] = one.scale;
                constant[b] = one.constant;
                for (int half = 0; half < 2; half++) {
                    halves[half][b] = one.halves[half];
                    factors[half][b] = one.factors[half];
                }
            }
            s.scale = f_of_array(scale);
            if (has_constant(type)) {
                s.constant = f_of_array(constant);
            }
            for (int half = 0; half < 2; half++) {
                if (has_halves(type)) {
                    s.halves[half] = i_of_array(halves[half]);
                }
                if (type == Q2_K) {
                    s.factors[half] = i_of_array(factors[half]);
                }
            }
            return s;
        }
    }
}

/* Adds 16 blocks of a row, from p on, times blocks b.. of count tokens to their lanes. Only the first `wanted` blocks count. */
INLINE void row_group(int type, int count, int wanted, int asks, const uint8_t *p, const uint8_t *x, int b, int columns, f16s lanes[]) {
    struct levels q = levels_of(type, asks, p);
    struct scales s = scales_at(type, p);
    int all = padded(columns) / BLOCK;
    int bias = bias_shift(type);
#pragma GCC unroll 4
    for (int t = 0; t < count; t++) {
        const int8_t *levels = (const int8_t *)x + t * token_bytes(columns);
        const float *scales = (const float *)(levels + 2 * padded(columns)) + b;
        struct products d = products_of(type, &q, levels + b * BLOCK, levels + padded(columns) + b * BLOCK);
        i16s sum;
        if (has_halves(type)) {
            i16s first = d.half[0], second = d.half[1];
            if (bias >= 0) {
                first = i_sub(first, i_shift_left(i_load(scales + 2 * all), bias));
                second = i_sub(second, i_shift_left(i_load(scales + 3 * all), bias));
            }
            sum = i_add(i_mul(s.halves[0], first), i_mul(s.halves[1], second));
        } else {
            sum = bias < 0 ? d.half[0] : i_sub(d.half[0], i_shift_left(i_load(scales + all), bias));
        }
        f16s x_scale = f_load(scales);
        lanes[t] = f_fma_some(f_of(sum), f_mul(s.scale, x_scale), lanes[t], wanted);
        if (has_constant(type)) {
            i16s factor = type == Q2_K ? i_add(i_mul(s.factors[0], i_load(scales + 2 * all)), i_mul(s.factors[1], i_load(scales + 3 * all)))
                                       : i_load(scales + all);
            lanes[t] = f_fma_some(f_mul(f_of(factor), x_scale), s.constant, lanes[t], wanted);
        }
    }
}
