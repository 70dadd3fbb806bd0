/*
 * Runs the library's functions on cases from standard input, as NativeCases.java writes them, and writes their results to standard
 * output: so a machine that has an emulator can check kernels for a processor that it is not. Argument: the level, as in shoal.h.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../../main/c/hash.h"
#include "../../main/c/shoal.h"

static void fail(const char *why) {
    fwrite(why, 1, strlen(why), stderr);
    exit(1);
}

static void *room(size_t bytes) {
    void *p = aligned_alloc(64, (bytes + 127) / 64 * 64);
    if (p == NULL) {
        fail("no memory");
    }
    return p;
}

static void *next(size_t bytes) {
    void *p = room(bytes);
    if (fread(p, 1, bytes, stdin) != bytes) {
        fail("a case is cut short");
    }
    return p;
}

static int32_t number(void) {
    int32_t n;
    if (fread(&n, sizeof n, 1, stdin) != 1) {
        fail("a case is cut short");
    }
    return n;
}

static void product(int level) {
    int type = number(), rows = number(), columns = number(), tokens = number(), weight_bytes = number(), quantised = number();
    int layout = number();
#ifdef __x86_64__
    shoal_is_zen4 = rows % 2; /* It has a kernel of its own. */
#endif
    void *w = next((size_t)weight_bytes), *x = next(sizeof(float) * columns * tokens), *packed = x;
    if (quantised) {
        packed = room((size_t)shoal_packed_bytes(columns, tokens));
        shoal_pack(level, layout, x, columns, tokens, 0, tokens, quantised == 2, packed);
    }
    void *scratch = room((size_t)shoal_scratch_bytes(columns));
    float *out = room(sizeof(float) * rows * tokens);
    if (shoal_multiply(level, layout, type, w, rows, columns, packed, tokens, out, rows, scratch) != 0) {
        fail("there is no kernel for a type");
    }
    fwrite(out, sizeof(float), (size_t)rows * tokens, stdout);
    if (quantised) {
        free(packed);
    }
    free(w), free(x), free(scratch), free(out);
}

static void attention(int level) {
    int cache = number(), keys = number(), values = number(), size = number(), first = number(), rows = number(), heads = number();
    int stride = number(), window = number(), count = number(), page_bytes = number(), sinks = number(), floats = number();
    float *numbers = next(2 * sizeof(float));
    float *of_heads = next(sizeof(float) * sinks), *queries = next(sizeof(float) * floats);
    uint8_t *memory = next((size_t)page_bytes * count);
    int64_t *pages = room(sizeof(int64_t) * count);
    for (int i = 0; i < count; i++) {
        pages[i] = (int64_t)(uintptr_t)(memory + (size_t)i * page_bytes);
    }
    float *out = room(sizeof(float) * floats);
    for (int i = 0; i < floats; i++) {
        out[i] = 0;
    }
    void *scratch = room((size_t)shoal_attend_bytes(cache, size, rows * heads, 16 * count));
    if (shoal_attend(level, cache, pages, keys, values, size, first, rows, heads, queries, out, stride, numbers[0], window, numbers[1],
            sinks ? of_heads : NULL, scratch, ATTEND_ALL, 0, 0, NULL) != 0) {
        fail("there is no such cache");
    }
    fwrite(out, sizeof(float), (size_t)floats, stdout);
    free(numbers), free(of_heads), free(queries), free(memory), free(pages), free(out), free(scratch);
}

static void store(int level) {
    int slot = number(), heads = number(), size = number(), bytes = number();
    uint8_t *page = next(2 * (size_t)bytes);
    float *keys = next(sizeof(float) * heads * size), *values = next(sizeof(float) * heads * size);
    float *scratch = room(2 * sizeof(float) * size), *out = room(2 * sizeof(float) * bytes);
    shoal_store_int8(level, page, page + bytes, slot, keys, values, heads, size, scratch);
    for (int i = 0; i < 2 * bytes; i++) {
        out[i] = page[i];
    }
    fwrite(out, sizeof(float), 2 * (size_t)bytes, stdout);
    free(page), free(keys), free(values), free(scratch), free(out);
}

/* All gatings, one after the other, and the sum of squares. */
static void elements(int level) {
    int count = number();
    float *gates = next(sizeof(float) * count), *up = next(sizeof(float) * count), *out = room(sizeof(float) * count);
    for (int gating = GATE_SILU; gating <= GATE_CLAMPED_SILU; gating++) {
        for (int i = 0; i < count; i++) {
            out[i] = gates[i];
        }
        shoal_gate(level, gating, out, up, count);
        fwrite(out, sizeof(float), (size_t)count, stdout);
    }
    float sum = shoal_sum_of_squares(level, up, count);
    fwrite(&sum, sizeof sum, 1, stdout);
    free(gates), free(up), free(out);
}

/* Each element-wise function, then both kinds of recurrence, then scores and sums over rows of F32 and of F16. */
static void hybrid(int level) {
    int size = number(), tokens = number(), heads = number(), count = number();
    size_t bytes = sizeof(float) * count;
    float *values = next(bytes), *state = room(bytes), *out = room(bytes), *scratch = room(bytes);
    uint8_t *halves = next(bytes / 2);
    int64_t *rows = room(sizeof(int64_t) * tokens);
    for (int function = 0; function <= MAP_RMS_NORM; function++) {
        shoal_map(level, function, 0.125f, 2, values + 3, values + 7, memcpy(out, values, bytes), size - 1, 2);
        fwrite(out, sizeof(float), 2 * (size - 1), stdout);
    }
    for (int delta_rule = 0; delta_rule < 2; delta_rule++) {
        memcpy(state, values, bytes);
        shoal_recur(level, delta_rule, tokens, 1, size, size, size, values, values, values, values, values, state, out, scratch);
        fwrite(out, sizeof(float), tokens * size, stdout);
    }
    for (int in_halves = 0; in_halves < 2; in_halves++) {
        for (int row = 0; row < tokens; row++) {
            rows[row] = (int64_t)(uintptr_t)(in_halves ? halves : (uint8_t *)values) + 4 * row;
        }
        shoal_multiply_cached(level, 0, in_halves, rows, tokens, 1, size, heads, tokens, values, scratch);
        shoal_multiply_cached(level, 1, in_halves, rows, tokens, 1, size, heads, tokens, scratch, memset(out, 0, bytes));
        fwrite(out, sizeof(float), heads * size, stdout);
    }
    free(values), free(state), free(out), free(scratch), free(halves), free(rows);
}

/* SHA-256, or BLAKE3's chaining values, of messages that lie one after another. */
static void hashes(void) {
    int blake3 = number(), variant = number(), count = number(), length = number();
    uint8_t *bytes = next((size_t)count * length), *out = room(32 * count);
    const uint8_t *messages[count];
    for (int i = 0; i < count; i++) {
        messages[i] = bytes + i * length;
    }
    if (blake3 ? hash_blake3(variant, bytes, count, length / 64, 0, out) : hash_sha256(variant, messages, count, length, out)) {
        fail("a variant of the hashes does not run here");
    }
    fwrite(out, 32, count, stdout);
    free(bytes), free(out);
}

int main(int count, char **arguments) {
    int level = count == 2 ? arguments[1][0] - '0' : -1;
    if (level < 0 || !(shoal_levels() >> level & 1)) {
        fail("the level does not run here");
    }
    for (int cases = number(); cases > 0; cases--) {
        switch (number()) {
            case 0: product(level); break;
            case 1: attention(level); break;
            case 2: elements(level); break;
            case 3: hybrid(level); break;
            case 5: store(level); break;
            default: hashes();
        }
    }
    return 0;
}
