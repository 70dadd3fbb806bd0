/* Which levels run here, and the way to their functions. */
#include "shoal.h"

#ifdef HAVE_avx2
extern const struct level level_avx2;
#endif
#ifdef HAVE_avxvnni
extern const struct level level_avxvnni;
#endif
#ifdef HAVE_avx512vnni
extern const struct level level_avx512vnni;
#endif
#ifdef HAVE_neon
extern const struct level level_neon;
#endif
#ifdef HAVE_i8mm
extern const struct level level_i8mm;
#endif

static const struct level *const TABLE[LEVELS + 1] = {
#ifdef HAVE_avx2
    [LEVEL_AVX2] = &level_avx2,
#endif
#ifdef HAVE_avxvnni
    [LEVEL_AVXVNNI] = &level_avxvnni,
#endif
#ifdef HAVE_avx512vnni
    [LEVEL_AVX512VNNI] = &level_avx512vnni,
#endif
#ifdef HAVE_neon
    [LEVEL_NEON] = &level_neon,
#endif
#ifdef HAVE_i8mm
    [LEVEL_I8MM] = &level_i8mm,
#endif
    [LEVELS] = NULL, /* so that the table is never empty */
};

int32_t shoal_version(void) { return SHOAL_VERSION; }

#if defined(__x86_64__)
#include <cpuid.h>

int shoal_is_zen4, shoal_has_avx512;

/* Zen 3 has the same family, 0x19, but no AVX-512. */
static __attribute__((constructor)) void look_for_zen4(void) {
    uint32_t a, b, c, d;
    shoal_is_zen4 = __get_cpuid(0, &a, &b, &c, &d) && b == signature_AMD_ebx && __get_cpuid(1, &a, &b, &c, &d)
        && (a >> 8 & 15) + (a >> 20 & 255) == 0x19;
}

/* Whether the system keeps the registers of that state (XCR0) over a task switch. */
static int system_keeps(uint32_t state) {
    uint32_t a, b, c, d;
    if (!__get_cpuid(1, &a, &b, &c, &d) || !(c & bit_OSXSAVE)) {
        return 0;
    }
    uint32_t low, high;
    __asm__("xgetbv" : "=a"(low), "=d"(high) : "c"(0));
    return (low & state) == state;
}

static __attribute__((constructor)) void look_for_avx512(void) {
    uint32_t a, b, c, d;
    shoal_has_avx512 = __get_cpuid_count(7, 0, &a, &b, &c, &d) && (b & 1u << 16) && system_keeps(0xe6);
}

static uint32_t runnable(void) {
    uint32_t a, b, c, d;
    if (!__get_cpuid(1, &a, &b, &c, &d)) {
        return 0;
    }
    uint32_t first = bit_FMA | bit_F16C | bit_AVX;
    uint32_t b7 = 0, c7 = 0, a71 = 0;
    if ((c & first) != first || !__get_cpuid_count(7, 0, &a, &b7, &c7, &d) || !(b7 & (1u << 5)) || !system_keeps(0x6)) {
        return 0;
    }
    uint32_t levels = 1u << LEVEL_AVX2;
    if (a >= 1 && __get_cpuid_count(7, 1, &a71, &b, &c, &d) && (a71 & (1u << 4))) {
        levels |= 1u << LEVEL_AVXVNNI;
    }
    uint32_t f_dq_bw_vl = 1u << 16 | 1u << 17 | 1u << 30 | 1u << 31;
    if ((b7 & f_dq_bw_vl) == f_dq_bw_vl && (c7 & (1u << 11)) && system_keeps(0xe6)) {
        levels |= 1u << LEVEL_AVX512VNNI;
    }
    return levels;
}
#else
#include "arm_features.h"

static uint32_t runnable(void) { return has_dot_product() ? 1u << LEVEL_NEON | (has_i8mm() ? 1u << LEVEL_I8MM : 0) : 0; }
#endif

uint32_t shoal_levels(void) {
    uint32_t compiled = 0;
    for (int level = 0; level < LEVELS; level++) {
        compiled |= (TABLE[level] != NULL ? 1u : 0u) << level;
    }
    return compiled & runnable();
}

void shoal_pack(int32_t level, int32_t layout, const float *x, int32_t width, int32_t tokens, int32_t from, int32_t to,
                int32_t powers, void *packed) {
    TABLE[level]->pack(layout, x, width, tokens, from, to, powers, packed);
}

int32_t shoal_multiply(int32_t level, int32_t layout, int32_t type, const void *w, int32_t rows, int32_t columns, const void *x,
                       int32_t tokens, float *out, int32_t out_stride, void *scratch) {
    return TABLE[level]->multiply(layout, type, w, rows, columns, x, tokens, out, out_stride, scratch);
}

int32_t shoal_attend(int32_t level, int32_t cache, const int64_t *pages, int64_t keys, int64_t values, int32_t size,
                     int32_t first_position, int32_t rows, int32_t heads, const float *queries, float *out, int32_t stride, float scale,
                     int32_t window, float cap, const float *sinks, void *scratch, int32_t phase, int32_t from, int32_t to,
                     void *shared) {
    struct attention block = {
        .pages = pages, .keys = keys, .values = values, .size = size, .first_position = first_position, .rows = rows, .heads = heads,
        .stride = stride, .window = window, .queries = queries, .out = out, .scale = scale, .cap = cap, .sinks = sinks,
        .phase = phase, .from = from, .to = to, .shared = shared,
    };
    return TABLE[level]->attend(cache, &block, scratch);
}

void shoal_store_int8(int32_t level, void *page_keys, void *page_values, int32_t slot, const float *keys, const float *values,
                      int32_t heads, int32_t size, void *scratch) {
    TABLE[level]->store_int8(page_keys, page_values, slot, keys, values, heads, size, scratch);
}

void shoal_gate(int32_t level, int32_t gating, float *gates, const float *up, int32_t count) {
    TABLE[level]->gate(gating, gates, up, count);
}

float shoal_sum_of_squares(int32_t level, const float *values, int32_t count) { return TABLE[level]->sum_of_squares(values, count); }

void shoal_map(int32_t level, int32_t function, float a, float b, const float *x, const float *y, float *out, int32_t width, int32_t rows) {
    TABLE[level]->map(function, a, b, x, y, out, width, rows);
}

void shoal_recur(int32_t level, int32_t delta_rule, int32_t tokens, int32_t heads, int32_t key_size, int32_t key_stride, int32_t value_size,
                 const float *queries, const float *keys, const float *values, const float *decays, const float *strengths, float *state,
                 float *out, void *scratch) {
    struct recurrence r = {delta_rule, tokens, heads, key_size, key_stride, value_size, queries, keys, values, decays, strengths, state, out};
    TABLE[level]->recur(r, scratch);
}

void shoal_multiply_cached(int32_t level, int32_t sums, int32_t halves, const int64_t *addresses, int32_t count, int32_t column,
                           int32_t size, int32_t heads, int32_t stride, const float *in, float *out) {
    TABLE[level]->multiply_cached(sums, halves, (struct cached_rows){addresses, count, column, size, heads, stride}, in, out);
}
