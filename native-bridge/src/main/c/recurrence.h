/*
 * One head of Gated DeltaNet or Mamba-2, to the bits of PlainLoops.recur. Included by each level.
 *
 * The state's columns are independent. A chunk of tokens therefore passes one strip of columns after another, and the strip stays in L1.
 * One pass over it decays, updates, answers the query, and reads what the next token's key recalls.
 */
#include <string.h>

#include "shoal.h"
#include "simd.h"

#define CHUNK_TOKENS 32

/* The value of delta_rule with which a head has key_size decays for each token, one for each row of its state. */
#define DECAY_BY_ROW 2

/* recalled = the first key times the state. It reads the state in order, because that comes from memory here. */
INLINE void recall(const struct recurrence *r, float *recalled) {
    int size = r->value_size;
    const float *state = r->state;
    memset(recalled, 0, sizeof(float) * size);
    for (int n = 0; n < r->key_size; n++) {
        f16s key = f_all(r->delta_rule == DECAY_BY_ROW ? r->keys[n] * r->decays[n] : r->keys[n]);
        for (int c = 0; c < size; c += 16, state += 16) {
            _mm_prefetch((const char *)state + 2048, _MM_HINT_T0);
            if (r->delta_rule) {
                f_store(recalled + c, f_fma(key, f_load(state), f_load(recalled + c)));
            }
        }
    }
}

/* Takes token t through a strip of 16 * width columns from column c on. The strip's rows lie `apart` floats from each other. */
INLINE void pass_strip(int width, int recalls, int by_row, const struct recurrence *r, size_t t, int c, float *strip, size_t apart,
                       float *recalled) {
    const float *key = r->keys + t * r->key_stride, *query = r->queries + t * r->key_stride, *next_key = key + r->key_stride;
    size_t value_stride = (size_t)r->heads * r->value_size, at = t * value_stride + c;
    int size = r->key_size;
    size_t decay_stride = (size_t)r->heads * (by_row ? size : 1);
    const float *decays = r->decays + t * decay_stride;
    f16s decay = f_all(by_row ? 1.0f : decays[0]), update[2], answer[2], next[2];
    for (int n = 0; n < size; n += 16) {
        _mm_prefetch((const char *)(next_key + r->key_stride + n), _MM_HINT_T0);
        _mm_prefetch((const char *)(query + r->key_stride + n), _MM_HINT_T0);
    }
#pragma GCC unroll 2
    for (int i = 0; i < width; i++) {
        _mm_prefetch((const char *)(r->values + at + value_stride + 16 * i + 15), _MM_HINT_T0);
        _mm_prefetch((const char *)(r->out + at + 16 * i + 15), _MM_HINT_T0);
        f16s known = f_mul(decay, f_load(recalled + c + 16 * i));
        update[i] = f_mul(f_all(r->strengths[t * r->heads]), f_sub(f_load(r->values + at + 16 * i), known));
        answer[i] = next[i] = f_zero();
    }
    for (int n = 0; n < size; n++, strip += apart) {
        f16s k = f_all(key[n]), q = f_all(query[n]);
        f16s next_k = recalls ? f_all(by_row ? next_key[n] * decays[decay_stride + n] : next_key[n]) : k;
        decay = by_row ? f_all(decays[n]) : decay;
#pragma GCC unroll 2
        for (int i = 0; i < width; i++) {
            f16s state = f_fma(k, update[i], f_mul(f_load(strip + 16 * i), decay));
            f_store(strip + 16 * i, state);
            answer[i] = f_fma(q, state, answer[i]);
            if (recalls) {
                next[i] = f_fma(next_k, state, next[i]);
            }
        }
    }
#pragma GCC unroll 2
    for (int i = 0; i < width; i++) {
        f_store(r->out + at + 16 * i, answer[i]);
        f_store(recalled + c + 16 * i, next[i]);
    }
}

/* Copies the state to contiguous strips, or back. In place, a strip's rows would compete for a few sets of the cache. */
INLINE void copy_strips(int columns, int back, const struct recurrence *r, float *strips) {
    for (size_t n = 0; n < (size_t)r->key_size; n++) {
        for (size_t c = 0; c < (size_t)r->value_size; c += columns) {
            float *state = r->state + n * r->value_size + c, *strip = strips + c * r->key_size + n * columns;
            memcpy(back ? state : strip, back ? strip : state, sizeof(float) * columns);
        }
    }
}

INLINE void recur_in_strips(int width, int by_row, const struct recurrence *r, float *scratch) {
    float *recalled = scratch, *strips = scratch + r->value_size;
    int columns = 16 * width, copied = r->tokens > 4;
    size_t apart = copied ? columns : r->value_size;
    recall(r, recalled);
    if (copied) {
        copy_strips(columns, 0, r, strips);
    }
    for (int first = 0; first < r->tokens; first += CHUNK_TOKENS) {
        for (int c = 0; c < r->value_size; c += columns) {
            float *strip = copied ? strips + (size_t)c * r->key_size : r->state + c;
            for (int t = first; t < first + CHUNK_TOKENS && t < r->tokens; t++) {
                if (r->delta_rule && t + 1 < r->tokens) {
                    pass_strip(width, 1, by_row, r, t, c, strip, apart, recalled);
                } else {
                    pass_strip(width, 0, by_row, r, t, c, strip, apart, recalled);
                }
            }
        }
    }
    if (copied) {
        copy_strips(columns, 1, r, strips);
    }
}

static void recur(struct recurrence r, float *scratch) {
    if (r.delta_rule == DECAY_BY_ROW && r.value_size % 32 == 0) {
        recur_in_strips(2, 1, &r, scratch);
    } else if (r.delta_rule == DECAY_BY_ROW) {
        recur_in_strips(1, 1, &r, scratch);
    } else if (r.value_size % 32 == 0) {
        recur_in_strips(2, 0, &r, scratch);
    } else {
        recur_in_strips(1, 0, &r, scratch);
    }
}
