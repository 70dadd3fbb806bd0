/* Few tokens with AVX-512: one row after another, 16 blocks at a time, so that the blocks' sums are the lanes of the order of sums. */
#include "activations.h"
#include "blocks.h"

enum { GROUP_BLOCKS = 16 };

#include "row_group_512.h"

/* Stores the results of so many rows that lay side by side in a group. */
INLINE void store_results(int abreast, f16s lanes, float *out) {
    if (abreast > 1) {
        __m512 v = _mm512_add_ps(lanes.v, _mm512_setzero_ps()); /* A row of its own would add empty lanes, which turns -0 into 0. */
        v = abreast == 2 ? _mm512_add_ps(v, _mm512_shuffle_f32x4(v, v, 0xb1)) : v;
        v = _mm512_add_ps(v, _mm512_permute_ps(v, 0x4e));
        v = _mm512_add_ps(v, _mm512_permute_ps(v, 0xb1));
        f_store_some(out, (f16s){_mm512_maskz_compress_ps(abreast == 2 ? 0x0101 : 0x1111, v)}, abreast);
        return;
    }
    *out = f_tree(lanes);
}

/*
 * Some rows, apart bytes from one to the next, times count tokens; the results lie apart_out numbers from each other. A row's last group
 * reads on into the next row and leaves those lanes out, since a copy would cost a short row half of its time. Nothing is read from end on.
 */
INLINE void row_streams(int type, int count, int streams, const uint8_t *w, size_t apart, const uint8_t *end, int columns,
                        int abreast, const uint8_t *x, float *out, int apart_out, int out_stride) {
    int blocks = columns / BLOCK, rest = (unsigned)blocks % GROUP_BLOCKS;
    int group_bytes = GROUP_BLOCKS / type_parts(type) * type_bytes(type);
    f16s lanes[STREAMS][ROW_TOKENS];
#pragma GCC unroll 4
    for (int s = 0; s < streams; s++) {
        for (int t = 0; t < count; t++) {
            lanes[s][t] = f_zero();
        }
    }
    int b = 0;
    for (; b + GROUP_BLOCKS <= blocks; b += GROUP_BLOCKS, w += group_bytes) {
        if (streams == 1) { /* The processor follows one stream by itself, but not into the next page. */
            ask(w + AHEAD);
        }
#pragma GCC unroll 4
        for (int s = 0; s < streams; s++) {
            row_group(type, count, GROUP_BLOCKS, streams > 1, w + s * apart, x, b, columns, lanes[s]);
        }
    }
    if (type_parts(type) < GROUP_BLOCKS && rest > 0) {
        const uint8_t *groups[STREAMS];
        uint8_t copies[STREAMS][GROUP_BLOCKS * 34];
        for (int s = 0; s < streams; s++) {
            groups[s] = w + s * apart;
            if (__builtin_expect(end - groups[s] < group_bytes, 0)) {
                groups[s] = memcpy(memset(copies[s], 0, group_bytes), groups[s], end - groups[s]);
            }
        }
#pragma GCC unroll 4
        for (int s = 0; s < streams; s++) {
            row_group(type, count, rest, streams > 1, groups[s], x, b, columns, lanes[s]);
        }
    }
#pragma GCC unroll 4
    for (int s = 0; s < streams; s++) {
        for (int t = 0; t < count; t++) {
            store_results(abreast, lanes[s][t], out + (size_t)t * out_stride + s * apart_out);
        }
    }
}

/* streams: STREAMS, or 1 for Q8_0. */
INLINE void multiply_streams(int type, int count, int streams, const uint8_t *w, int rows, int columns, const uint8_t *x, float *out,
                             int out_stride) {
    /* Two or four short rows fill a group, as if they were one long row. */
    int abreast = rows % repeats(columns) == 0 ? repeats(columns) : 1;
    rows /= abreast;
    columns *= abreast;
    size_t row_bytes = (size_t)(columns / BLOCK / type_parts(type)) * type_bytes(type);
    int part = rows / streams;
    for (int line = -AHEAD; line < 0 && part > 0 && streams > 1; line += 64) { /* what the rows themselves would ask for too late */
        for (int s = 0; s < streams; s++) {
            ask(w + s * part * row_bytes + line);
        }
    }
    /* All streams take the same row where fewer are left than streams: that is rare, and saves a second copy of this code. */
    for (int i = 0; i < part + rows % streams; i++) {
        int apart = i < part ? part : 0, r = i < part ? i : i + (streams - 1) * part;
        row_streams(type, count, streams, w + r * row_bytes, apart * row_bytes, w + rows * row_bytes, columns, abreast, x,
            out + r * abreast, apart * abreast, out_stride);
    }
}

INLINE void multiply_rows(int type, int count, const uint8_t *w, int rows, int columns, const uint8_t *x, float *out, int out_stride) {
    multiply_streams(type, count, STREAMS, w, rows, columns, x, out, out_stride);
}
