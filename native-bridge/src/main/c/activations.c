#include "activations.h"
#include "shoal.h"

/* Two panels of the type that needs most: Q2_K's. */
/* Two panels of 16 rows of floats are the largest. Two quantised ones take at most 56 bytes for each column. */
int64_t shoal_scratch_bytes(int32_t columns) { return 2 * 16 * (int64_t)sizeof(float) * columns; }

int64_t shoal_packed_bytes(int32_t width, int32_t tokens) {
    size_t as_rows = tokens <= MOST_ROW_TOKENS ? token_bytes(width) * tokens : 0;
    size_t as_tiles = cell_count(width / BLOCK, tokens) * (sizeof(struct cell) + sizeof(struct split_cell));
    size_t as_strips = tokens <= MOST_BAND_TOKENS ? sizeof(struct strip) * strip_count(width) * (tokens + tokens % 2) : 0;
    size_t most = as_rows > as_tiles ? as_rows : as_tiles;
    return (int64_t)(most > as_strips ? most : as_strips);
}

int64_t shoal_attend_bytes(int32_t cache, int32_t size, int32_t queries, int32_t positions) {
    if (cache == CACHE_INT8) {
        /* Four anchors, and each query in floats and in levels, with a partial result for each segment and at least two. */
        int64_t head = (int64_t)sizeof(float) * size;
        return 4 * head + queries * (INT8_QUERY_BYTES + head + size + (positions / INT8_SEGMENT + 2) * (INT8_PARTIAL_BYTES + head));
    }
    /* For each query a head, 16 lanes, the shares of a run of 64, its scores in whole runs, and their maximum. */
    return (int64_t)sizeof(float) * queries * (size + 16LL + 64 + (positions + 63) / 64 * 64 + 1);
}
