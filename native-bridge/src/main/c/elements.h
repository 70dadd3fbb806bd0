/* Element by element, and sums of squares: what lies between two products of matrices. Included by each level. */
#include <string.h>

#include "exponential.h"
#include "shoal.h"

/* x / (1 + e^-x) */
INLINE f16s f_silu(f16s x) { return f_div(x, f_add(f_all(1.0f), f_exp(f_sub(f_zero(), x)))); }

/* As Exponential.gelu says. */
INLINE f16s f_gelu(f16s x) {
    f16s cube = f_add(f_all(1.0f), f_mul(f_mul(f_all(0.044715f), x), x));
    f16s y = f_mul(f_mul(f_all(0.79788456080286536f), x), cube);
    return f_div(x, f_add(f_all(1.0f), f_exp(f_mul(f_all(-2.0f), y))));
}

INLINE f16s f_clamp(f16s v, f16s least, f16s most) { return f_where_less(v, least, least, f_where_less(most, v, most, v)); }

INLINE f16s gated(int gating, f16s x, f16s up) {
    if (gating != GATE_CLAMPED_SILU) {
        return f_mul(gating == GATE_GELU ? f_gelu(x) : f_silu(x), up);
    }
    f16s one = f_all(1.0f), seven = f_all(7.0f), g = f_where_less(seven, x, seven, x);
    return f_mul(f_div(g, f_add(one, f_exp(f_mul(f_all(-1.702f), g)))), f_add(f_clamp(up, f_all(-7.0f), seven), one));
}

static void gate(int gating, float *gates, const float *up, int count) {
    int i = 0;
    for (; i + 16 <= count; i += 16) {
        f_store(gates + i, gated(gating, f_load(gates + i), f_load(up + i)));
    }
    if (i < count) {
        float rest[16] = {0}, factors[16] = {0};
        memcpy(rest, gates + i, sizeof(float) * (count - i));
        memcpy(factors, up + i, sizeof(float) * (count - i));
        f_store(rest, gated(gating, f_load(rest), f_load(factors)));
        memcpy(gates + i, rest, sizeof(float) * (count - i));
    }
}

static float sum_of_squares(const float *values, int count) {
    f16s lanes = f_zero();
    int i = 0;
    for (; i + 16 <= count; i += 16) {
        f16s x = f_load(values + i);
        lanes = f_fma(x, x, lanes);
    }
    if (i < count) {
        float rest[16] = {0};
        memcpy(rest, values + i, sizeof(float) * (count - i));
        f16s x = f_load(rest);
        lanes = f_fma_some(x, x, lanes, count - i);
    }
    return f_tree(lanes);
}

INLINE f16s mapped(int function, f16s a, f16s b, const float *x, const float *y, const float *out) {
    f16s v = f_load(out);
    switch (function) {
        case MAP_SIGMOID: return f_add(f_div(a, f_add(f_all(1.0f), f_exp(f_sub(f_zero(), v)))), b);
        case MAP_SILU: return f_silu(v);
        case MAP_EXP: return f_exp(v);
        case MAP_SQUARED_RELU: return f_where_less(v, f_zero(), f_zero(), f_mul(v, v));
        case MAP_CLAMP: return f_clamp(v, a, b);
        case MAP_SOFT_CAP: return f_mul(a, f_tanh(f_div(v, a)));
        case MAP_MULTIPLY: return f_mul(v, f_load(x));
        case MAP_ADD_SCALED: return f_fma(a, f_load(x), v);
        case MAP_ADD_PRODUCTS: return f_fma(f_load(x), f_load(y), v);
        default: return f_mul(f_mul(f_load(x), a), f_load(y)); /* MAP_RMS_NORM, once a is known */
    }
}

/* Maps fewer than 16 values by way of copies. */
static __attribute__((noinline)) void map_rest(int function, float a, float b, const float *x, const float *y, float *out, int count) {
    float copies[3][16] = {{0}};
    memcpy(copies[0], x, sizeof(float) * count);
    memcpy(copies[1], y, sizeof(float) * count);
    memcpy(copies[2], out, sizeof(float) * count);
    f_store_some(out, mapped(function, f_all(a), f_all(b), copies[0], copies[1], copies[2]), count);
}

INLINE void map_row(int function, float a, float b, const float *x, const float *y, float *out, int count) {
    int i = 0;
    for (; i + 16 <= count; i += 16) {
        f_store(out + i, mapped(function, f_all(a), f_all(b), x + i, y + i, out + i));
    }
    if (i < count) {
        map_rest(function, a, b, x + i, y + i, out + i, count - i);
    }
}

static void map(int function, float a, float b, const float *x, const float *y, float *out, int width, int rows) {
    for (int row = 0; row < rows; row++, x += width, out += width) {
        switch (function) {
#define MAP(F) case F: map_row(F, a, b, x, y, out, width); break;
            MAP(MAP_SIGMOID) MAP(MAP_SILU) MAP(MAP_EXP) MAP(MAP_SQUARED_RELU) MAP(MAP_CLAMP) MAP(MAP_SOFT_CAP)
            MAP(MAP_MULTIPLY) MAP(MAP_ADD_SCALED) MAP(MAP_ADD_PRODUCTS)
#undef MAP
            default: map_row(MAP_RMS_NORM, 1.0f / __builtin_sqrtf(sum_of_squares(x, width) / (float)width + a), b, x, y, out, width);
        }
    }
}
