/*
 * Few tokens in registers of 256 bits: eight blocks at a time, whose sums are eight lanes of the order of sums. A register has the same
 * half of blocks b and b + 4. Several rows share the loads of the activations, and take each step together: one row alone is a long
 * chain of instructions that wait for each other. See docs/adr/0064.
 */
#include "band_lanes.h"
#include "eight_scales.h"

#define EACH(i, count) _Pragma("GCC unroll 4") for (int i = 0; i < (count); i++)

/* Whether levels of -12..12 are raised to five unsigned bits, which saves moving signs and most of the widening. */
INLINE int is_raised(int type) { return SPLIT_SIGNS && is_fp4(type); }

/* How many sums of two products fit 16 bits; 1 where sums have 32 bits from the start. */
INLINE int row_sums_in_16(int type) { return sums_in_16(is_raised(type) ? 5 : level_bits(type)); }

/* Bit b of 16 bytes below, and their bit b + 4 above, at place `to` of each byte. */
INLINE __m256i bit_of_pair(const uint8_t *p, int b, int to) {
    __m256i bytes = _mm256_srlv_epi32(_mm256_broadcastsi128_si256(load16(p)), _mm256_setr_epi32(0, 0, 0, 0, 4, 4, 4, 4));
    return bits_moved(bytes, b, to, 1 << to);
}

/* The levels of one half of blocks b and b + 4 of the eight at p, as they are multiplied. */
INLINE __m256i levels_of_pair(int type, const uint8_t *p, int b, int half) {
    const uint8_t *of_half = p + 16 * half;
    int bytes = type == IQ4_XS ? 16 : type_bytes(type);
    __m256i levels;
    switch (type) {
        case Q2_K: return bits_of(load_two(of_half + 16, of_half + 48), 2 * b, 3);
        case Q3_K: return _mm256_or_si256(bits_of(load_two(of_half + 32, of_half + 64), 2 * b, 3), bit_of_pair(of_half, b, 2));
        case Q4_K: return bits_of(load_two(of_half + 16 + 32 * (b / 2), of_half + 80 + 32 * (b / 2)), 4 * (b % 2), 15);
        case Q5_K:
            levels = bits_of(load_two(of_half + 48 + 32 * (b / 2), of_half + 112 + 32 * (b / 2)), 4 * (b % 2), 15);
            return _mm256_or_si256(levels, bit_of_pair(of_half + 16, b, 4));
        case Q6_K:
            levels = bits_of(load_two(of_half + 32 * (b % 2), of_half + 64 + 32 * (b % 2)), 4 * (b / 2), 15);
            return _mm256_or_si256(levels, bits_moved(load_two(of_half + 128, of_half + 160), 2 * b, 4, 48));
        case Q8_0:
            levels = load_two(of_half + b * bytes + 2, of_half + (b + 4) * bytes + 2);
            return UNSIGNED_WEIGHTS ? _mm256_xor_si256(levels, _mm256_set1_epi8((char)128)) : levels;
        default: break;
    }
    const uint8_t *at = p + (type == IQ4_XS ? 8 : bytes - 16) + b * bytes; /* A byte has a level of each half. */
    levels = bits_of(load_two(at, at + 4 * bytes), 4 * half, 15);
    if (is_signed(type)) {
        __m256i raise = _mm256_set1_epi8((char)(is_raised(type) ? 16 : UNSIGNED_WEIGHTS ? 128 : 0));
        return _mm256_shuffle_epi8(_mm256_add_epi8(_mm256_broadcastsi128_si256(table_of(type)), raise), levels);
    }
    if (level_bits(type) == 5) {
        long long low = 0x0202020202020202 * half, high = low + 0x0101010101010101;
        __m256i spread = _mm256_shuffle_epi8(load_two(at - 4, at - 4 + 4 * bytes), _mm256_setr_epi64x(low, high, low, high));
        return _mm256_or_si256(levels, sixteen_where_set(spread));
    }
    return levels;
}

/* Per 128 bits: a0 + a2, b0 + b2, a1 + a3, b1 + b3. narrow: each number is two sums of 16 bits. */
INLINE __m256i fold_two(int narrow, __m256i a, __m256i b) {
    __m256i low = _mm256_unpacklo_epi32(a, b), high = _mm256_unpackhi_epi32(a, b);
    return narrow ? add_in_16(low, high) : now(_mm256_add_epi32(low, high));
}

/* Finishes two results of fold_two: per 128 bits, the sums of the four registers. */
INLINE __m256i fold_four(int narrow, __m256i ab, __m256i cd) {
    __m256i low = _mm256_unpacklo_epi64(ab, cd), high = _mm256_unpackhi_epi64(ab, cd);
    return narrow ? add_in_16(low, high) : now(_mm256_add_epi32(low, high));
}

/* What fold_two leaves of blocks b, b + 1, b + 4 and b + 5 of one row and token: of each half if those have scales, else of both. */
struct folded {
    __m256i of[2];
};

INLINE struct folded fold_blocks(int type, const uint8_t *p, int b, const __m256i x[2][2]) {
    int narrow = row_sums_in_16(type) > 1;
    __m256i sums[2][2];
    EACH(i, 2) EACH(half, 2) {
        __m256i levels = levels_of_pair(type, p, b + i, half);
        if (half == 0 || has_halves(type)) {
            sums[half][i] = narrow ? sums_of_two(levels, x[i][half]) : dot4(_mm256_setzero_si256(), levels, x[i][half]);
        } else {
            sums[0][i] = narrow ? add_in_16(sums[0][i], sums_of_two(levels, x[i][half])) : dot4(sums[0][i], levels, x[i][half]);
        }
    }
    __m256i first = fold_two(narrow, sums[0][0], sums[0][1]);
    return (struct folded){{first, has_halves(type) ? fold_two(narrow, sums[1][0], sums[1][1]) : first}};
}

/* The sums of eight blocks, or of one half of each. factors: if they can stay in 16 bits so long, what the widening multiplies by. */
INLINE __m256i block_sums(int type, __m256i ab, __m256i cd, const __m256i *factors) {
    int together = row_sums_in_16(type), needed = has_halves(type) ? 4 : 8;
    if (together < needed) {
        return together > 1 ? fold_four(0, widened(ab), widened(cd)) : fold_four(0, ab, cd);
    }
    return factors ? _mm256_madd_epi16(fold_four(1, ab, cd), *factors) : widened(fold_four(1, ab, cd));
}

/* Takes from sums of products what the type's zero level added to them. */
INLINE __m256i unbiased(int type, __m256i products, __m256i level_sums) {
    int shift = is_raised(type) ? 4 : bias_shift(type);
    return shift < 0 ? products : _mm256_sub_epi32(products, _mm256_slli_epi32(level_sums, shift));
}

/* One token's eight blocks. */
struct row_strip {
    const uint8_t *halves;
    const float *scales;
    const uint8_t *sums, *first_sums, *second_sums;
};

INLINE struct row_strip row_strip_at(const uint8_t *x, int columns, int b) {
    size_t width = padded(columns), numbers = width / BLOCK * sizeof(float);
    const uint8_t *scales = x + 2 * width + b * sizeof(float);
    return (struct row_strip){x + width + (size_t)b * BLOCK, (const float *)scales, scales + numbers, scales + 2 * numbers, scales + 3 * numbers};
}

/* What lies behind the row adds a zero that changes no sum. */
INLINE void leave_out_from(int wanted, int type, int rows, struct eight_scales s[]) {
    if (type_parts(type) < STRIP_BLOCKS && wanted < STRIP_BLOCKS) {
        __m256i is_wanted = first_lanes(wanted, 0);
        __m256 mask = _mm256_castsi256_ps(is_wanted), nothing = _mm256_set1_ps(-0.0f);
        EACH(r, rows) {
            s[r].scale = _mm256_blendv_ps(nothing, s[r].scale, mask);
            s[r].constant = has_constant(type) ? _mm256_blendv_ps(nothing, s[r].constant, mask) : nothing;
        }
    }
}

/*
 * Adds eight blocks of some rows, apart bytes from each other, times those of count tokens to one side of their lanes, from row `first`
 * on. Only the first `wanted` blocks count.
 */
INLINE void add_strips(int type, int rows, int count, const uint8_t *p, size_t apart, int wanted, const struct row_strip x[],
                       struct band_lanes lanes[], int side, int first) {
    int by_widening = SPLIT_SIGNS && type == Q4_K, lines = (strip_bytes(type) + 63) / 64;
    struct folded folded[2][BAND_ROWS][ROW_TOKENS];
    EACH(part, 2) {
        if (part == 1 && wanted <= 2) {
            memset(folded[1], 0, sizeof folded[1]);
            break;
        }
        __m256i levels[ROW_TOKENS][2][2];
        EACH(t, count) EACH(i, 2) EACH(half, 2) {
            levels[t][i][half] = load32(x[t].halves + half_place(2 * part + i, half));
            levels[t][i][half] = count == 1 && rows > 1 ? now(levels[t][i][half]) : levels[t][i][half];
        }
        EACH(r, rows) {
            EACH(line, (lines + 1 - part) / 2) {
                ask(p + r * apart + 64 * (line + part * ((lines + 1) / 2)));
            }
            EACH(t, count) {
                folded[part][r][t] = fold_blocks(type, p + r * apart, 2 * part, levels[t]);
            }
        }
    }
    struct eight_scales s[BAND_ROWS];
    __m256i sums[BAND_ROWS][ROW_TOKENS];
    EACH(r, rows) {
        s[r] = by_widening ? eight_scales_for_widening(p + r * apart) : eight_scales_at(type, p + r * apart);
        EACH(t, count) {
            __m256i sum = block_sums(type, folded[0][r][t].of[0], folded[1][r][t].of[0], by_widening ? s[r].halves : NULL);
            if (has_halves(type)) {
                __m256i second = block_sums(type, folded[0][r][t].of[1], folded[1][r][t].of[1], NULL);
                sum = _mm256_add_epi32(_mm256_mullo_epi32(s[r].halves[0], unbiased(type, sum, load32(x[t].first_sums))),
                    _mm256_mullo_epi32(s[r].halves[1], unbiased(type, second, load32(x[t].second_sums))));
            }
            sums[r][t] = now(has_halves(type) ? sum : unbiased(type, sum, load32(x[t].sums)));
        }
    }
    leave_out_from(wanted, type, rows, s);
    EACH(t, count) {
        __m256 x_scale = _mm256_loadu_ps(x[t].scales), total = _mm256_mul_ps(_mm256_cvtepi32_ps(load32(x[t].sums)), x_scale);
        EACH(r, rows) {
            __m256 *to = &lanes[t].of[side][first + r];
            __m256 lane = _mm256_fmadd_ps(_mm256_cvtepi32_ps(sums[r][t]), _mm256_mul_ps(s[r].scale, x_scale), *to);
            if (type == Q2_K) {
                __m256i of_first = _mm256_mullo_epi32(s[r].factors[0], load32(x[t].first_sums));
                __m256i of_second = _mm256_mullo_epi32(s[r].factors[1], load32(x[t].second_sums));
                total = _mm256_mul_ps(_mm256_cvtepi32_ps(_mm256_add_epi32(of_first, of_second)), x_scale);
            }
            *to = has_constant(type) ? _mm256_fmadd_ps(total, s[r].constant, lane) : lane;
        }
    }
}

/* Per 128 bits: words 0 and 2 of each register, or words 1 and 3. */
INLINE __m256i every_other(int odd, __m256i a, __m256i b) {
    __m256 x = _mm256_castsi256_ps(a), y = _mm256_castsi256_ps(b);
    return _mm256_castps_si256(odd ? _mm256_shuffle_ps(x, y, 0xdd) : _mm256_shuffle_ps(x, y, 0x88));
}

/*
 * As add_strips, for NVFP4 and one token. Eight bytes hold a half of a block, so the token's levels are brought into that order once for
 * all rows, and the halves' sums stay in words of their own.
 */
INLINE void add_nvfp4_strips(const uint8_t *p, size_t apart, int wanted, const struct row_strip *x, __m256 lanes[BAND_ROWS]) {
    __m256i raise = _mm256_set1_epi8((char)(is_raised(NVFP4) ? 16 : UNSIGNED_WEIGHTS ? 128 : 0));
    __m256i table = _mm256_add_epi8(_mm256_broadcastsi128_si256(table_of(NVFP4)), raise), folded[2][BAND_ROWS];
    EACH(part, 2) {
        __m256i levels[2][2];
        EACH(i, 2) {
            __m256i first = load32(x->halves + half_place(2 * part + i, 0)), second = load32(x->halves + half_place(2 * part + i, 1));
            levels[i][0] = now(_mm256_unpacklo_epi64(first, second));
            levels[i][1] = now(_mm256_unpackhi_epi64(first, second));
        }
        EACH(r, BAND_ROWS) {
            EACH(line, 2 - part) {
                ask(p + r * apart + 64 * (line + 2 * part));
            }
            __m256i sums[2];
            EACH(i, 2) {
                const uint8_t *at = p + r * apart + 4 + 36 * part + 16 * i;
                __m256i bytes = load_two(at, at + 72);
                sums[i] = add_in_16(sums_of_two(_mm256_shuffle_epi8(table, bits_of(bytes, 0, 15)), levels[i][0]),
                    sums_of_two(_mm256_shuffle_epi8(table, bits_of(bytes, 4, 15)), levels[i][1]));
            }
            folded[part][r] = add_in_16(every_other(0, sums[0], sums[1]), every_other(1, sums[0], sums[1]));
        }
    }
    struct eight_scales s[BAND_ROWS];
    EACH(r, BAND_ROWS) {
        s[r] = eight_scales_at(NVFP4, p + r * apart);
    }
    leave_out_from(wanted, NVFP4, BAND_ROWS, s);
    __m256 x_scale = _mm256_loadu_ps(x->scales);
    __m256i first_sums = load32(x->first_sums), second_sums = load32(x->second_sums);
    EACH(r, BAND_ROWS) {
        __m256i first = unbiased(NVFP4, widened(every_other(0, folded[0][r], folded[1][r])), first_sums);
        __m256i second = unbiased(NVFP4, widened(every_other(1, folded[0][r], folded[1][r])), second_sums);
        __m256 lane = _mm256_fmadd_ps(_mm256_cvtepi32_ps(first), _mm256_mul_ps(s[r].scale, x_scale), lanes[r]);
        lanes[r] = _mm256_fmadd_ps(_mm256_mul_ps(_mm256_cvtepi32_ps(second), x_scale), s[r].constant, lane);
    }
}

/* As many as have room for their sums in 16 registers. */
INLINE int rows_together(int type, int count) { return has_halves(type) ? 1 : (type == Q4_K ? 4 : 2) / count; }

/*
 * One row of each stream, apart bytes from one to the next, times count tokens. A row's last strip reads on into the next row, since a
 * copy would cost a short row half of its time. Nothing is read from end on.
 */
INLINE void add_rows(int type, int count, const uint8_t *w, size_t apart, const uint8_t *end, int columns, const uint8_t *x,
                     struct band_lanes lanes[]) {
    int blocks = columns / BLOCK, bytes = strip_bytes(type), together = rows_together(type, count);
    uint8_t copies[BAND_ROWS * STRIP_BLOCKS * 34];
    for (int b = 0; b < blocks; b += STRIP_BLOCKS, w += bytes) {
        int wanted = type_parts(type) < STRIP_BLOCKS ? blocks - b : STRIP_BLOCKS;
        if (wanted < STRIP_BLOCKS && __builtin_expect(end - (w + (BAND_ROWS - 1) * apart) < bytes, 0)) {
            memset(copies, 0, BAND_ROWS * bytes);
            for (int r = 0; r < BAND_ROWS; r++) {
                memcpy(copies + r * bytes, w + r * apart, wanted / type_parts(type) * type_bytes(type));
            }
            w = copies, apart = bytes;
        }
        struct row_strip strips[ROW_TOKENS];
        EACH(t, count) {
            strips[t] = row_strip_at(x + t * token_bytes(columns), columns, b);
        }
        if (type == NVFP4) {
            add_nvfp4_strips(w, apart, wanted, strips, lanes->of[b / STRIP_BLOCKS % 2]);
            continue;
        }
#pragma GCC unroll 1
        for (int r = 0; r < BAND_ROWS; r += together) {
            add_strips(type, together, count, w + r * apart, apart, wanted, strips, lanes, b / STRIP_BLOCKS % 2, r);
        }
    }
}

INLINE void multiply_rows(int type, int count, const uint8_t *w, int rows, int columns, const uint8_t *x, float *out, int out_stride) {
    size_t row_bytes = (size_t)(columns / BLOCK / type_parts(type)) * type_bytes(type);
    int part = rows / BAND_ROWS;
    struct band_lanes lanes[2][ROW_TOKENS];
    EACH(turn, 2) {
        memset(lanes[turn], 0, count * sizeof **lanes);
    }
    int last = 0, last_apart = 0, bands = part + rows % BAND_ROWS;
    for (int line = -AHEAD; line < 0; line += 64) { /* what the rows themselves would ask for too late */
        EACH(r, BAND_ROWS) {
            ask(w + r * part * row_bytes + line);
        }
    }
    /* All streams take the same row where fewer are left than streams: that is rare, and saves a second copy of this code. */
    for (int i = 0; i < bands; i++) {
        int apart = i < part ? part : 0, r = i < part ? i : i + (BAND_ROWS - 1) * part;
        __asm__("" : "+r"(apart)); /* The compiler would make that second copy. */
        add_rows(type, count, w + r * row_bytes, apart * row_bytes, w + rows * row_bytes, columns, x, lanes[i & 1]);
        if (i > 0) { /* A band is finished behind the next one, or a short row would wait a tenth of its time for its own last sums. */
            finish_band(lanes[~i & 1], BAND_ROWS, count, out + last, last_apart, out_stride);
        }
        last = r, last_apart = apart;
    }
    finish_band(lanes[~bands & 1], bands > 0 ? BAND_ROWS : 0, count, out + last, last_apart, out_stride);
}
