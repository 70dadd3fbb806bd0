/* Expands the codebooks to one byte a value when the library is loaded. */
#include "../kernels/codebooks.h"

#include "shoal.h"

struct codebooks shoal_codebooks __attribute__((aligned(64)));

const struct codebook_entries shoal_codebook_entries __attribute__((aligned(64))) = {
    {CODEBOOK_IQ1}, {CODEBOOK_IQ2_XXS}, {CODEBOOK_IQ2_XS}, {CODEBOOK_IQ2_S}, {CODEBOOK_IQ3_XXS}, {CODEBOOK_IQ3_S},
};

static void expand(const uint16_t *entries, size_t values, int per_entry, const uint8_t *levels, uint8_t *out) {
    int bits = 16 / per_entry;
    for (size_t i = 0; i < values; i++) {
        out[i] = levels[entries[i / per_entry] >> bits * (i % per_entry) & ((1 << bits) - 1)];
    }
}

#define EXPAND(field, per_entry, ...) \
    expand(shoal_codebook_entries.field, sizeof shoal_codebooks.field, per_entry, (const uint8_t[]){__VA_ARGS__}, shoal_codebooks.field)

static __attribute__((constructor)) void expand_all(void) {
    EXPAND(iq1, 8, 0, 8, 16);
    EXPAND(iq2_xxs, 8, 8, 25, 43);
    EXPAND(iq2_xs, 8, 8, 25, 43);
    EXPAND(iq2_s, 8, 8, 25, 43);
    EXPAND(iq3_xxs, 4, 2, 6, 10, 14, 18, 22, 26, 31);
    EXPAND(iq3_s, 4, 1, 3, 5, 7, 9, 11, 13, 15);
}
