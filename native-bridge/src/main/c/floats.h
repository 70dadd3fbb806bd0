/* Weights without blocks: column c goes to lane c mod 16, so vectors go along the columns; several rows and tokens share loads. */
#include "blocks.h"
#ifdef __x86_64__
#define FLOAT_PANELS
#include "float_panels.h"
#endif

/* Rows and tokens of a tile, whose sums fill the registers; rows that one token reads at once; rows that stay in the cache for all tokens. */
#ifdef __AVX512F__
enum { FLOAT_ROWS = 4, FLOAT_TOKENS = 6, FLOAT_STREAMS = 4, FLOAT_BAND = 16 };
#else
enum { FLOAT_ROWS = 2, FLOAT_TOKENS = 3, FLOAT_STREAMS = 4, FLOAT_BAND = 32 };
#endif

/* 16 numbers of E4M3 as half-precision numbers that are 256 times too small; PlainTypes.java says why. */
INLINE __m256i halves_of_e4m3(const uint8_t *p) {
    return _mm256_and_si256(_mm256_slli_epi16(_mm256_cvtepi8_epi16(load16(p)), 7), _mm256_set1_epi32((int)0xbf80bf80));
}

#ifdef __AVX512F__

INLINE f16s floats_at(int type, const uint8_t *p) {
    if (type == F8_E4M3) {
        return f_mul(f_of_halves16(halves_of_e4m3(p)), f_all(256));
    }
    return type == F32 ? f_load(p) : type == F16 ? f_of_halves_at(p) : f_of_upper16(load32(p));
}

/* Adds 16 columns of some rows times those of count tokens to their lanes. */
INLINE void add_columns(int type, int rows, int count, const uint8_t *w, size_t apart, const float *x, int columns,
                        f16s lanes[][FLOAT_TOKENS]) {
    f16s weights[4];
#pragma GCC unroll 4
    for (int r = 0; r < rows; r++) {
        weights[r] = floats_at(type, w + r * apart);
    }
#pragma GCC unroll 8
    for (int t = 0; t < count; t++) {
        f16s values = f_load(x + (size_t)t * columns);
#pragma GCC unroll 4
        for (int r = 0; r < rows; r++) {
            lanes[r][t] = f_fma(weights[r], values, lanes[r][t]);
        }
    }
}

#else

/* The lower or the upper eight of 16 weights. */
INLINE __m256 eight_floats(int type, const uint8_t *p, int half) {
    if (type == F8_E4M3) {
        __m256i both = halves_of_e4m3(p);
        return _mm256_mul_ps(_mm256_cvtph_ps(half ? _mm256_extracti128_si256(both, 1) : _mm256_castsi256_si128(both)), _mm256_set1_ps(256));
    }
    if (type == BF16) { /* One shuffle widens and shifts: an index of 255 gives zero. */
        return _mm256_castsi256_ps(_mm256_shuffle_epi8(_mm256_broadcastsi128_si256(load16(p + 16 * half)),
            _mm256_setr_epi32(0x0100ffff, 0x0302ffff, 0x0504ffff, 0x0706ffff, 0x0908ffff, 0x0b0affff, 0x0d0cffff, 0x0f0effff)));
    }
    return type == F32 ? _mm256_loadu_ps((const float *)p + 8 * half) : _mm256_cvtph_ps(load16(p + 16 * half));
}

INLINE f16s floats_at(int type, const uint8_t *p) { return (f16s){eight_floats(type, p, 0), eight_floats(type, p, 1)}; }

/* Adds 16 columns of some rows times those of count tokens to their lanes, eight at a time: that leaves 12 registers for sums. */
INLINE void add_columns(int type, int rows, int count, const uint8_t *w, size_t apart, const float *x, int columns,
                        f16s lanes[][FLOAT_TOKENS]) {
#pragma GCC unroll 2
    for (int half = 0; half < 2; half++) {
        __m256 weights[4];
#pragma GCC unroll 4
        for (int r = 0; r < rows; r++) {
            weights[r] = eight_floats(type, w + r * apart, half);
        }
#pragma GCC unroll 4
        for (int t = 0; t < count; t++) {
            __m256 values = _mm256_loadu_ps(x + (size_t)t * columns + 8 * half);
#ifdef __x86_64__
            __asm__("" : "+x"(values)); /* The compiler would load them once for each row. */
#endif
#pragma GCC unroll 4
            for (int r = 0; r < rows; r++) {
                __m256 *sum = half ? &lanes[r][t].b : &lanes[r][t].a;
                *sum = _mm256_fmadd_ps(weights[r], values, *sum);
            }
        }
    }
}

#endif

/* Adds the fewer than 16 columns that end a row to its lanes. */
static __attribute__((noinline)) void add_last_columns(int type, const uint8_t *w, const float *x, int rest, float *lanes) {
    uint8_t bytes[64] = {0};
    float values[16] = {0};
    memcpy(bytes, w, (size_t)rest * float_bytes(type));
    memcpy(values, x, (size_t)rest * sizeof(float));
    f_store(lanes, f_fma_some(floats_at(type, bytes), f_load(values), f_load(lanes), rest));
}

/* Some rows, step rows from one to the next, times count tokens. */
INLINE void multiply_floats_tile(int type, int rows, int count, const uint8_t *w, int step, int columns, const float *x, float *out,
                                 int out_stride) {
    int size = float_bytes(type), whole = columns / 16 * 16, rest = columns % 16;
    size_t apart = (size_t)step * columns * size;
    f16s lanes[4][FLOAT_TOKENS];
#pragma GCC unroll 4
    for (int r = 0; r < rows; r++) {
#pragma GCC unroll 8
        for (int t = 0; t < count; t++) {
            lanes[r][t] = f_zero();
        }
    }
    for (int c = 0; c < whole; c += 16) {
#pragma GCC unroll 4
        for (int r = 0; r < rows; r++) {
            ask(w + r * apart + (size_t)c * size);
        }
        add_columns(type, rows, count, w + (size_t)c * size, apart, x + c, columns, lanes);
    }
    float sums[4 * FLOAT_TOKENS][16] __attribute__((aligned(64))); /* With a call between them, the lanes would not stay in registers. */
#pragma GCC unroll 24
    for (int i = 0; i < rows * count; i++) {
        f_store(sums[i], lanes[i / count][i % count]);
    }
    for (int i = 0; i < rows * count && rest > 0; i++) {
        add_last_columns(type, w + i / count * apart + (size_t)whole * size, x + (size_t)(i % count) * columns + whole, rest, sums[i]);
    }
#pragma GCC unroll 24
    for (int i = 0; i < rows * count; i++) {
        out[(size_t)(i % count) * out_stride + i / count * step] = f_tree(f_load(sums[i]));
    }
}

/* All rows times count tokens. The rows of a tile come from different parts of the matrix, so each is a stream of its own in memory. */
INLINE void multiply_floats_band(int type, int together, int count, const uint8_t *w, int rows, int columns, const float *x, float *out,
                                 int out_stride) {
    size_t row_bytes = (size_t)columns * float_bytes(type);
    int part = rows / together;
    for (int r = 0; r < part; r++) {
        multiply_floats_tile(type, together, count, w + r * row_bytes, part, columns, x, out + r, out_stride);
    }
    for (int r = part * together; r < rows; r++) {
        multiply_floats_tile(type, 1, count, w + r * row_bytes, 0, columns, x, out + r, out_stride);
    }
}

INLINE void multiply_floats(int type, const uint8_t *w, int rows, int columns, const float *x, int tokens, float *out, int out_stride,
                            [[maybe_unused]] void *scratch) {
    size_t row_bytes = (size_t)columns * float_bytes(type);
    int first = 0;
#ifdef FLOAT_PANELS
    first = multiply_float_panels(type, w, rows, columns, x, tokens, out, out_stride, scratch);
#endif
    int pairs = FLOAT_TOKENS == 3; /* whether two tokens that are left share a pass */
    int band = tokens <= (pairs ? 3 : 1) ? rows : FLOAT_BAND;
    for (int r = first; r < rows; r += band) {
        int here = rows - r < band ? rows - r : band, t = 0;
        for (; t + FLOAT_TOKENS <= tokens; t += FLOAT_TOKENS) {
            multiply_floats_band(type, FLOAT_ROWS, FLOAT_TOKENS, w + r * row_bytes, here, columns, x + (size_t)t * columns,
                out + (size_t)t * out_stride + r, out_stride);
        }
        for (; pairs && t + 2 <= tokens; t += 2) {
            multiply_floats_band(type, 3, 2, w + r * row_bytes, here, columns, x + (size_t)t * columns,
                out + (size_t)t * out_stride + r, out_stride);
        }
        for (; t < tokens; t++) {
            multiply_floats_band(type, FLOAT_STREAMS, 1, w + r * row_bytes, here, columns, x + (size_t)t * columns,
                out + (size_t)t * out_stride + r, out_stride);
        }
    }
}
