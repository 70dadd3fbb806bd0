/* What the library exports; each symbol is bound in one Java class. Sizes and pointers are the caller's to get right. */
#ifndef SHOAL_H
#define SHOAL_H

#include <stddef.h>
#include <stdint.h>

#ifdef _WIN32
#define EXPORT __declspec(dllexport)
#else
#define EXPORT __attribute__((visibility("default")))
#endif

/* Counts up when the meaning of an exported symbol changes; a library of another version is not used. */
#define SHOAL_VERSION 9

EXPORT int32_t shoal_version(void);

/* Instruction sets that kernels were compiled for, slowest first. */
enum { LEVEL_AVX2, LEVEL_AVXVNNI, LEVEL_AVX512VNNI, LEVEL_NEON, LEVEL_I8MM, LEVELS };

/* Bit l: level l was compiled and runs on this CPU and this system. */
EXPORT uint32_t shoal_levels(void);

/* How activations are packed, and which kernels take them. Only what Layout.java chooses for a level and a batch is compiled. */
enum { FOR_ROWS, FOR_BANDS, FOR_PANELS, FOR_BITS };

/* Bytes that tokens rows of width activations take once packed. */
EXPORT int64_t shoal_packed_bytes(int32_t width, int32_t tokens);

/*
 * Quantises rows from..to-1 of tokens rows of width F32 activations (a multiple of 32) to 8 bits and lays them out for shoal_multiply
 * of the same level, layout and number of tokens. powers: whether scales are powers of two, as weights in blocks of 256 want them
 * (ActivationScale.java). packed: that of all rows, aligned to 64 bytes.
 */
EXPORT void shoal_pack(int32_t level, int32_t layout, const float *x, int32_t width, int32_t tokens, int32_t from, int32_t to,
                       int32_t powers, void *packed);

/* Bytes of scratch that shoal_multiply needs for rows of that many columns. */
EXPORT int64_t shoal_scratch_bytes(int32_t columns);

/*
 * out[t * out_stride + r] = row r of w times row t of x, for r below rows and t below tokens, in the order of ReductionOrder.java.
 * type: as GGUF numbers it. x: what shoal_pack made; for types without blocks the F32 rows themselves. scratch: aligned to 64 bytes.
 * Returns 0, or 1 if that level has no kernel for the type.
 */
EXPORT int32_t shoal_multiply(int32_t level, int32_t layout, int32_t type, const void *w, int32_t rows, int32_t columns, const void *x,
                              int32_t tokens, float *out, int32_t out_stride, void *scratch);

/* In the order of CacheFormat.java. */
enum { CACHE_F32, CACHE_F16, CACHE_Q8_0, CACHE_INT8 };

/*
 * Threads can share a block: its scores by runs of 64 positions, then its shares by queries, then its values by 16 columns. With an int8
 * cache they share its segments instead, counted from the first one that is seen, and one thread merges them.
 */
enum { ATTEND_ALL, ATTEND_SCORES, ATTEND_SHARES, ATTEND_VALUES, ATTEND_SEGMENTS, ATTEND_MERGE };

/* A segment's positions, and the sizes of attend_int8.h's structures. */
enum { INT8_SEGMENT = 512, INT8_QUERY_BYTES = 384, INT8_PARTIAL_BYTES = 128 };

/* Bytes of scratch that shoal_attend needs for so many queries over so many positions. */
EXPORT int64_t shoal_attend_bytes(int32_t cache, int32_t size, int32_t queries, int32_t positions);

/*
 * What AttentionBlock.java says, in the order of ReductionOrder.java. pages: addresses of those from the first
 * position on that is seen; keys, values: where the head's lie in each. queries, out: where the first query's begin. size: a multiple
 * of 16. sinks: of the first head, or null. scratch: aligned to 64 bytes. Returns 0, or 1 if there is no such cache.
 * With another phase than ATTEND_ALL, it does only the part from..to-1 of that. shared: as large as scratch, and the same for all parts.
 */
EXPORT int32_t shoal_attend(int32_t level, int32_t cache, const int64_t *pages, int64_t keys, int64_t values, int32_t size,
                            int32_t first_position, int32_t rows, int32_t heads, const float *queries, float *out, int32_t stride,
                            float scale, int32_t window, float cap, const float *sinks, void *scratch, int32_t phase, int32_t from,
                            int32_t to, void *shared);

/*
 * Stores one position's keys and values of some heads in a page of an int8 cache, as Int8Page.java does. page_keys, page_values: where the
 * first head's begin in the page. scratch: 2 * size floats.
 */
EXPORT void shoal_store_int8(int32_t level, void *page_keys, void *page_values, int32_t slot, const float *keys, const float *values,
                             int32_t heads, int32_t size, void *scratch);

/* In the order of Op.Gating, which has the formulas. */
enum { GATE_SILU, GATE_GELU, GATE_CLAMPED_SILU };

/* gates[i] = the gating of gates[i] and up[i], for i below count, to the bits of Exponential.java. */
EXPORT void shoal_gate(int32_t level, int32_t gating, float *gates, const float *up, int32_t count);

/* In the order of ReductionOrder.java. */
EXPORT float shoal_sum_of_squares(int32_t level, const float *values, int32_t count);

/* What shoal_map computes; ElementMap.java has the formulas. */
enum {
    MAP_SIGMOID, MAP_SILU, MAP_EXP, MAP_SQUARED_RELU, MAP_CLAMP, MAP_SOFT_CAP, MAP_MULTIPLY, MAP_ADD_SCALED, MAP_ADD_PRODUCTS, MAP_RMS_NORM
};

/* Computes rows of out, value by value. x has as many rows and y has one; both must be readable even if the function ignores them. */
EXPORT void shoal_map(int32_t level, int32_t function, float a, float b, const float *x, const float *y, float *out, int32_t width,
                      int32_t rows);

/*
 * What RecurrenceBlock.java says. The pointers are those of the head's first token. The next token's lie key_stride, heads, or
 * heads * value_size floats further. delta_rule: 0, 1, or 2 with a decay for each row of the state.
 * value_size: a multiple of 16. scratch: (key_size + 1) * value_size floats.
 */
EXPORT void shoal_recur(int32_t level, int32_t delta_rule, int32_t tokens, int32_t heads, int32_t key_size, int32_t key_stride,
                        int32_t value_size, const float *queries, const float *keys, const float *values, const float *decays,
                        const float *strengths, float *state, float *out, void *scratch);

/*
 * HostOperations.scoreRows, or with sums HostOperations.sumRows, which adds to what out holds. halves: the rows are F16, not F32.
 * size: a multiple of 16. stride: floats from one head's scores or shares to the next head's.
 */
EXPORT void shoal_multiply_cached(int32_t level, int32_t sums, int32_t halves, const int64_t *addresses, int32_t count, int32_t column,
                                  int32_t size, int32_t heads, int32_t stride, const float *in, float *out);

/* shoal_recur's arguments. */
struct recurrence {
    int delta_rule, tokens, heads, key_size, key_stride, value_size;
    const float *queries, *keys, *values, *decays, *strengths;
    float *state, *out;
};

/* shoal_multiply_cached's arguments. */
struct cached_rows {
    const int64_t *addresses;
    int count, column, size, heads, stride;
};

/* shoal_attend's arguments. */
struct attention {
    const int64_t *pages;
    int64_t keys, values;
    int size, first_position, rows, heads, stride, window;
    const float *queries;
    float *out;
    float scale, cap;
    const float *sinks;
    int phase, from, to;
    float *shared;
};

/* The entries of kernels/codebooks.h as unsigned levels: magnitudes, or in IQ1 8 times the digit. */
extern __attribute__((visibility("hidden"))) struct codebooks {
    uint8_t iq1[2048 * 8], iq2_xxs[256 * 8], iq2_xs[512 * 8], iq2_s[1024 * 8], iq3_xxs[256 * 4], iq3_s[512 * 4];
} shoal_codebooks;

/* The same entries in 16 bits each, as kernels/codebooks.h has them. */
extern __attribute__((visibility("hidden"))) const struct codebook_entries {
    uint16_t iq1[2048], iq2_xxs[256], iq2_xs[512], iq2_s[1024], iq3_xxs[256], iq3_s[512];
} shoal_codebook_entries;

/* Whether a CPU with AVX-512 is AMD's Zen 4. It is set when the library is loaded. */
extern __attribute__((visibility("hidden"))) int shoal_is_zen4;

/* Whether AVX-512 F runs here, with or without VNNI. */
extern __attribute__((visibility("hidden"))) int shoal_has_avx512;

/* One level's functions. */
struct level {
    void (*pack)(int layout, const float *x, int width, int tokens, int from, int to, int powers, void *packed);
    int (*multiply)(int layout, int type, const uint8_t *w, int rows, int columns, const void *x, int tokens, float *out, int out_stride,
                    uint8_t *scratch);
    int (*attend)(int cache, const struct attention *block, float *scratch);
    void (*gate)(int gating, float *gates, const float *up, int count);
    float (*sum_of_squares)(const float *values, int count);
    void (*map)(int function, float a, float b, const float *x, const float *y, float *out, int width, int rows);
    void (*recur)(struct recurrence r, float *scratch);
    void (*multiply_cached)(int sums, int halves, struct cached_rows r, const float *in, float *out);
    void (*store_int8)(uint8_t *page_keys, uint8_t *page_values, int slot, const float *keys, const float *values, int heads, int size,
                       float *scratch);
};

#endif
