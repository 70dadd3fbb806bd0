/*
 * Weights without blocks times many tokens, on x86. Sixteen rows are widened once, and transposed, so that vectors go along the rows.
 * The 16 lanes of the sum's order are then added up one after the other. That gives the bits of floats.h, without its conversions in the
 * inner loop and its horizontal sums. On ARM it has not been measured.
 */
#include "shoal.h"

/*
 * Tokens of a tile, whose sums fill the registers; the fewest that pay for the transposing; the columns of a run, whose activations stay
 * in L1 for all 16 lanes.
 */
enum { FLOAT_PANEL_TOKENS = 6, FLOAT_PANEL_LEAST = 48, FLOAT_RUN = 384 };

/* The vectors of a lane lie together, in the order of their columns. */
INLINE void pack_float_run(int type, const uint8_t *const rows[16], int first, int steps, f16s *run) {
    int size = float_bytes(type);
    for (int c = 0; c < 16 * steps; c += 16 / size) {
        f16s *to = run + c % 16 * steps + c / 16;
        i16s words[4];
        columns_of_rows(rows, (size_t)(first + c) * size, words);
#pragma GCC unroll 4
        for (int i = 0; i < 4; i++) {
            if (type == F32) {
                to[i * steps] = f_of_bits(words[i]);
            } else if (type == F8_E4M3) {
#pragma GCC unroll 4
                for (int j = 0; j < 4; j++) { /* as in halves_of_e4m3 */
                    i16s half = i_and(i_shift_right(i_shift_left(words[i], 24 - 8 * j), 17), i_all(0xbf80));
                    to[(4 * i + j) * steps] = f_mul(f_of_lower16(half), f_all(256));
                }
            } else if (type == BF16) {
                to[2 * i * steps] = f_of_bits(i_shift_left(words[i], 16));
                to[(2 * i + 1) * steps] = f_of_bits(i_and(words[i], i_all(-65536)));
            } else {
                to[2 * i * steps] = f_of_lower16(words[i]);
                to[(2 * i + 1) * steps] = f_of_lower16(i_shift_right(words[i], 16));
            }
        }
    }
}

INLINE int float_steps(int columns, int first) { return (columns - first < FLOAT_RUN ? columns - first : FLOAT_RUN) / 16; }

/* A tile of tokens times two vectors of rows, which lie APART floats from each other. V: the vector's type. MM: its intrinsics' prefix. */
#define FLOAT_TILE(NAME, V, MM, APART)                                                                                             \
    static __attribute__((noinline)) void NAME(const float *panel, int columns, const float *x, float *out, int out_stride) {      \
        V lanes[16][2 * FLOAT_PANEL_TOKENS];                                                                                       \
        for (int first = 0; first < columns; first += FLOAT_RUN) {                                                                 \
            int steps = float_steps(columns, first);                                                                               \
            const float *next = x + (first + FLOAT_RUN < columns ? first + FLOAT_RUN : FLOAT_PANEL_TOKENS * columns);              \
            for (int lane = 0; lane < 16; lane++) {                                                                                \
                const float *values = x + first + lane, *ahead = next + (size_t)(lane * FLOAT_PANEL_TOKENS / 16) * columns;        \
                V sums[2 * FLOAT_PANEL_TOKENS];                                                                                    \
                _Pragma("GCC unroll 12") for (int i = 0; i < 2 * FLOAT_PANEL_TOKENS; i++) {                                        \
                    sums[i] = first == 0 ? MM##_setzero_ps() : lanes[lane][i];                                                     \
                }                                                                                                                  \
                _Pragma("GCC unroll 2") for (int step = 0; step < steps; step++, panel += 16) {                                    \
                    V low = MM##_loadu_ps(panel), high = MM##_loadu_ps(panel + (APART));                                           \
                    _mm_prefetch((const char *)(ahead + 16 * step), _MM_HINT_T1);                                                  \
                    _Pragma("GCC unroll 6") for (int t = 0; t < FLOAT_PANEL_TOKENS; t++) {                                         \
                        V value = MM##_set1_ps(values[(size_t)t * columns + 16 * step]);                                           \
                        sums[2 * t] = MM##_fmadd_ps(low, value, sums[2 * t]);                                                      \
                        sums[2 * t + 1] = MM##_fmadd_ps(high, value, sums[2 * t + 1]);                                             \
                    }                                                                                                              \
                }                                                                                                                  \
                _Pragma("GCC unroll 12") for (int i = 0; i < 2 * FLOAT_PANEL_TOKENS; i++) { lanes[lane][i] = sums[i]; }            \
            }                                                                                                                      \
        }                                                                                                                          \
        for (int i = 0; i < 2 * FLOAT_PANEL_TOKENS; i++) {                                                                         \
            V fours[4]; /* The order is that of f_tree. */                                                                         \
            _Pragma("GCC unroll 4") for (int l = 0; l < 4; l++) {                                                                  \
                fours[l] = (lanes[l][i] + lanes[l + 8][i]) + (lanes[l + 4][i] + lanes[l + 12][i]);                                 \
            }                                                                                                                      \
            MM##_storeu_ps(out + (size_t)(i / 2) * out_stride + i % 2 * sizeof(V) / 4, (fours[0] + fours[2]) + (fours[1] + fours[3])); \
        }                                                                                                                          \
    }

FLOAT_TILE(multiply_float_panel, __m256, _mm256, 8)

/* Floats need no VNNI, so Skylake's AVX-512 serves them at the level of AVX2. Only GCC is relied on to switch it on for one function. */
#if defined(__AVX512F__) || (defined(__linux__) && !defined(__clang__))
#define FLOAT_PANEL_PAIRS
#ifndef __AVX512F__
__attribute__((target("avx512f")))
#endif
FLOAT_TILE(multiply_two_float_panels, __m512, _mm512, 16 * columns)
#endif

/* Multiplies the first rows, if panels pay, and returns how many. */
INLINE int multiply_float_panels(int type, const uint8_t *w, int rows, int columns, const float *x, int tokens, float *out, int out_stride,
                                 f16s *panels) {
    int done = 0;
    while (tokens >= FLOAT_PANEL_LEAST && columns % 16 == 0 && done + 16 <= rows) {
        int count = 1;
        void (*tile)(const float *, int, const float *, float *, int) = multiply_float_panel;
#ifdef FLOAT_PANEL_PAIRS
        if (shoal_has_avx512 && done + 32 <= rows) {
            count = 2;
            tile = multiply_two_float_panels;
        }
#endif
        for (int p = 0; p < count; p++) {
            const uint8_t *starts[16];
            for (int r = 0; r < 16; r++) {
                starts[r] = w + (size_t)(done + 16 * p + r) * columns * float_bytes(type);
            }
            for (int first = 0; first < columns; first += FLOAT_RUN) {
                pack_float_run(type, starts, first, float_steps(columns, first), panels + p * columns + first);
            }
        }
        for (int t = 0; t < tokens; t += FLOAT_PANEL_TOKENS) {
            size_t at = t + FLOAT_PANEL_TOKENS <= tokens ? t : tokens - FLOAT_PANEL_TOKENS; /* The last tile overlaps the one before. */
            tile((const float *)panels, columns, x + at * columns, out + at * out_stride + done, out_stride);
        }
        done += 16 * count;
    }
    return done;
}
