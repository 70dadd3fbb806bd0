/* One level's functions: at most TILE tokens (even) at a time, or ROW_TOKENS to a row, and the level's name in LEVEL. Included once by each level's file. */
#include "attend.h"
#include "elements.h"
#include "floats.h"
#include "pack.h"
#include "panels.h"
#include "recurrence.h"
#include "shoal.h"
#ifdef __AVX512F__
#include "rows_512.h"
#else
#include "rows_256.h"
#endif

/* These build on the headers above. */
#include "attend_int8.h"
#include "bands.h"
#include "cached_rows.h"
#include "coded_panels.h"
#include "coded_rows_256.h"
#include "store_int8.h"
#include "few_bits.h"
#ifdef __AVX512F__
#include "coded_rows_512.h"
#define CODED_ROWS(T, ...) (is_iq1(T) ? multiply_coded_rows(T, __VA_ARGS__) : multiply_permuted_rows(T, __VA_ARGS__))
#else
#define CODED_ROWS multiply_coded_rows
#endif

static void pack(int layout, const float *x, int width, int tokens, int from, int to, int powers, void *packed) {
    switch (layout) {
        case FOR_ROWS: pack_rows(x, width, from, to, powers, packed); break;
        case FOR_BANDS: pack_strips(x, width, tokens, from, to, powers, packed); break;
        case FOR_BITS: pack_bit_strips(x, width, tokens, from, to, packed); break;
        default: pack_tiles(x, width, tokens, from, to, powers, TILE, packed); break;
    }
}

/* Small functions, one per type, so that the compiler sees the type as a constant and none of them grows too large. */
#define ROWS_OF(T, N)                                                                                                              \
    static __attribute__((noinline)) void rows_##T##_##N(const uint8_t *w, int rows, int columns, const uint8_t *x, float *out, int stride) { \
        multiply_rows(T, N, w, rows, columns, x, out, stride);                                                                     \
    }
#define WHILE_TOKENS(N, CALL)                                                                                                      \
    _Pragma("GCC unroll 1")                                                                                                        \
    for (; tokens >= N; tokens -= N, x += N * token_bytes(columns), out += N * (size_t)stride) {                                   \
        CALL;                                                                                                                      \
    }
#define WHILE_ROWS_OF(T, N) WHILE_TOKENS(N, rows_##T##_##N(w, rows, columns, x, out, stride))
#if ROW_TOKENS == 4
#define ROWS_OF_FOUR(T) ROWS_OF(T, 4)
#define WHILE_ROWS_OF_FOUR(T) WHILE_ROWS_OF(T, 4)
#else
#define ROWS_OF_FOUR(T)
#define WHILE_ROWS_OF_FOUR(T)
#endif
#define PANELS_OF(T)                                                                                                               \
    static __attribute__((noinline)) void panels_##T(struct packer packer, const uint8_t *w, int rows, int columns, const void *x, \
                                                     int tokens, float *out, int stride, uint8_t *scratch) {                       \
        multiply_panels(T, packer, w, rows, columns, x, tokens, out, stride, scratch);                                             \
    }
/* A type's three kernels. PANEL: the type whose panels pack_T makes. BY_ROWS: the statements that multiply row by row. */
#define MULTIPLY(T, PANEL, BY_ROWS)                                                                                                \
    static __attribute__((noinline)) void multiply_##T(int layout, const uint8_t *w, int rows, int columns, const uint8_t *x,      \
                                                       int tokens, float *out, int stride, uint8_t *scratch) {                     \
        if (layout == FOR_BANDS) {                                                                                                 \
            multiply_bands(T, w, rows, columns, (const struct strip *)x, tokens, out, stride);                                     \
        } else if (layout == FOR_PANELS) {                                                                                         \
            panels_##PANEL((struct packer){strip_bytes(T), pack_##T}, w, rows, columns, x, tokens, out, stride, scratch);           \
        } else {                                                                                                                   \
            BY_ROWS                                                                                                                \
        }                                                                                                                          \
    }
#define OF_TYPE(T)                                                                                                                 \
    ROWS_OF_FOUR(T)                                                                                                                \
    ROWS_OF(T, 2)                                                                                                                  \
    ROWS_OF(T, 1)                                                                                                                  \
    PANELS_OF(T)                                                                                                                   \
    static void pack_##T(const uint8_t *w, int count, int blocks, uint8_t *panel) { pack_panel(T, w, count, blocks, panel); }      \
    MULTIPLY(T, T, WHILE_ROWS_OF_FOUR(T) WHILE_ROWS_OF(T, 2) WHILE_ROWS_OF(T, 1))

#define ALL_TYPES(DO) DO(Q4_0) DO(Q4_1) DO(Q5_0) DO(Q5_1) DO(Q8_0) DO(Q2_K) DO(Q3_K) DO(Q4_K) DO(Q5_K) DO(Q6_K) DO(IQ4_NL) DO(IQ4_XS) DO(MXFP4)

ALL_TYPES(OF_TYPE)

/* NVFP4 takes bands from two tokens on, and with AVX-512 for one too: they keep the halves of a block apart at no cost. */
PANELS_OF(NVFP4)
static void pack_NVFP4(const uint8_t *w, int count, int blocks, uint8_t *panel) { pack_panel(NVFP4, w, count, blocks, panel); }
#ifdef __AVX512F__
MULTIPLY(NVFP4, NVFP4, )
#else
ROWS_OF(NVFP4, 1)
MULTIPLY(NVFP4, NVFP4, WHILE_ROWS_OF(NVFP4, 1))
#endif

/* Coded types share the panels of another type wherever that costs no speed, which keeps the build short. */
#if SPLIT_SIGNS
PANELS_OF(IQ3_S) PANELS_OF(IQ3_XXS) PANELS_OF(IQ2_XS) PANELS_OF(IQ2_XXS) PANELS_OF(IQ1_M)
#define CODED_TYPES(DO) \
    DO(IQ3_S, IQ3_S) DO(IQ3_XXS, IQ3_XXS) DO(IQ2_S, IQ2_XS) DO(IQ2_XS, IQ2_XS) DO(IQ2_XXS, IQ2_XXS) DO(IQ1_M, IQ1_M) DO(IQ1_S, IQ3_S)
#else
#define CODED_TYPES(DO) \
    DO(IQ3_S, IQ4_XS) DO(IQ3_XXS, IQ4_XS) DO(IQ2_S, Q6_K) DO(IQ2_XS, Q6_K) DO(IQ2_XXS, IQ4_XS) DO(IQ1_M, Q6_K) DO(IQ1_S, IQ4_XS)
#endif

/* Only AVX-512 takes several tokens of these row by row. */
#define BY_CODED_ROWS(T)                                                                                                           \
    if (ROW_TOKENS == 4) {                                                                                                         \
        WHILE_TOKENS(2, CODED_ROWS(T, 2, w, rows, columns, x, out, stride, scratch))                                               \
    }                                                                                                                              \
    if (tokens == 1) {                                                                                                             \
        CODED_ROWS(T, 1, w, rows, columns, x, out, stride, scratch);                                                               \
    }
#define OF_CODED_TYPE(T, PANEL)                                                                                                    \
    static void pack_##T(const uint8_t *w, int count, int blocks, uint8_t *panel) {                                                \
        pack_coded_panel(T, PANEL, w, count, blocks, panel);                                                                       \
    }                                                                                                                              \
    MULTIPLY(T, PANEL, BY_CODED_ROWS(T))

CODED_TYPES(OF_CODED_TYPE)

#define OF_BIT_TYPE(T)                                                                                                             \
    static void pack_##T(const uint8_t *w, int count, int blocks, uint8_t *panel) { pack_bit_panel(T, w, count, blocks, panel); }  \
    static __attribute__((noinline)) void multiply_##T(int layout, const uint8_t *w, int rows, int columns, const void *x,         \
                                                       int tokens, float *out, int stride, uint8_t *scratch) {                     \
        if (layout == FOR_PANELS) {                                                                                                \
            panels_Q4_0((struct packer){strip_bytes(T), pack_##T}, w, rows, columns, x, tokens, out, stride, scratch);             \
        } else if (tokens == 1) {                                                                                                  \
            multiply_bits(T, w, rows, columns, x, 1, out, stride);                                                                 \
        } else {                                                                                                                   \
            multiply_bits(T, w, rows, columns, x, tokens, out, stride);                                                            \
        }                                                                                                                          \
    }
#define BIT_TYPES(DO) DO(Q1_0) DO(Q2_0)

BIT_TYPES(OF_BIT_TYPE)

static int multiply(int layout, int type, const uint8_t *w, int rows, int columns, const void *x, int tokens, float *out, int out_stride,
                    uint8_t *scratch) {
#ifdef __AVX512F__
    if (type == Q8_0 && tokens == 1 && shoal_is_zen4) { /* docs/adr/0064 */
        multiply_streams(Q8_0, 1, 1, w, rows, columns, x, out, out_stride);
        return 0;
    }
#endif
    switch (type) {
        case F32: multiply_floats(F32, w, rows, columns, x, tokens, out, out_stride, scratch); return 0;
        case F16: multiply_floats(F16, w, rows, columns, x, tokens, out, out_stride, scratch); return 0;
        case BF16: multiply_floats(BF16, w, rows, columns, x, tokens, out, out_stride, scratch); return 0;
        case F8_E4M3: multiply_floats(F8_E4M3, w, rows, columns, x, tokens, out, out_stride, scratch); return 0;
#define CASE(T, ...)                                                                                                               \
    case T: multiply_##T(layout, w, rows, columns, x, tokens, out, out_stride, scratch);                                           \
        return 0;
        ALL_TYPES(CASE)
        CASE(NVFP4)
        CODED_TYPES(CASE)
        BIT_TYPES(CASE)
        default: return 1;
    }
}

static int attend(int type, const struct attention *a, float *scratch) {
    switch (type) {
        case CACHE_F32: attend_CACHE_F32(a, scratch); return 0;
        case CACHE_F16: attend_CACHE_F16(a, scratch); return 0;
        case CACHE_Q8_0: attend_CACHE_Q8_0(a, scratch); return 0;
        case CACHE_INT8: attend_int8(a, scratch); return 0;
        default: return 1;
    }
}

#define JOIN(a, b) a##b
#define LEVEL_STRUCT(level) JOIN(level_, level)
const struct level LEVEL_STRUCT(LEVEL) = {pack, multiply, attend, gate, sum_of_squares, map, recur, multiply_cached, store_int8};
