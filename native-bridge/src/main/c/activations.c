#include "activations.h"
#include "shoal.h"

/* Two panels of the type that needs most: Q2_K's. */
int64_t shoal_scratch_bytes(int32_t columns) { return 2 * (int64_t)(columns / BLOCK) * (512 + 64 * 6); }

int64_t shoal_packed_bytes(int32_t width, int32_t tokens) {
    size_t as_rows = tokens < ALWAYS_PANELS ? token_bytes(width) * tokens : 0;
    size_t as_tiles = cell_count(width / BLOCK, tokens) * (sizeof(struct cell) + sizeof(struct split_cell));
    return (int64_t)(as_rows > as_tiles ? as_rows : as_tiles);
}

/* For each query a head, one number, and its scores. */
int64_t shoal_attend_bytes(int32_t size, int32_t queries, int32_t positions) {
    return (int64_t)sizeof(float) * queries * (size + 1LL + positions + 2 * 16);
}
