/*
 * Quantised activations, as four layouts; Layout.java chooses.
 *
 * Few tokens are multiplied row by row. Per token: levels, one byte a column; the same in another order; then
 * arrays with an entry per block of 32: scale, sum of the levels, of those of the first half, of those of the second half. Columns
 * are padded to GROUP_COLUMNS with zeros, or with the row itself (repeats). The other order is half_place's.
 *
 * Small batches are multiplied with bands of rows. Per eight blocks and token, in that order, they have one struct strip. With
 * i8mm, two tokens share the levels of their strips, as [block][4][token][8 columns], so an odd batch has room for one more.
 * Q1_0 and Q2_0 have a struct bit_strip instead, also for one token.
 *
 * Many tokens are multiplied with panels of rows. They lie in tiles of at most TILE tokens (tile_at): per tile, blocks in the order of
 * walk_starts; per block and token one struct cell. After all cells follows a struct halves or split_cell for each of them.
 */
#ifndef ACTIVATIONS_H
#define ACTIVATIONS_H

#include <stddef.h>
#include <stdint.h>

#define BLOCK 32
#define LANES 16
#define GROUP_COLUMNS (BLOCK * LANES)

/* Rows that are read at once, each from a part of the matrix of its own; see docs/adr/0064. */
#define STREAMS 4

/* No level takes more tokens row by row, or in bands. */
#define MOST_ROW_TOKENS 4
#define MOST_BAND_TOKENS 32

#define STRIP_BLOCKS 8

/* Eight blocks of one token, each in a lane of 32 bits. Blocks past the row's end are zeros. */
struct strip {
    int8_t levels[BLOCK / 4][STRIP_BLOCKS][4];
    float scales[STRIP_BLOCKS];
    float sums[STRIP_BLOCKS];           /* of the levels, times the scale */
    int16_t half_sums[STRIP_BLOCKS][2]; /* of each half's levels */
};

static inline int strip_count(int columns) { return (columns / BLOCK + STRIP_BLOCKS - 1) / STRIP_BLOCKS; }

/* The same for Q1_0 and Q2_0. Word j of a block has its columns j, j + 8, j + 16 and j + 24. */
struct bit_strip {
    int8_t levels[BLOCK / 4][STRIP_BLOCKS][4];
    float scales[STRIP_BLOCKS];
    int32_t sums[STRIP_BLOCKS]; /* of the levels */
};

/* One token's block: its levels, and what every kernel needs of them. */
struct cell {
    int8_t levels[BLOCK];
    float scale;
    int32_t start;      /* what a sum of products starts from: see starting_at */
    float sum;          /* of the levels, times the scale */
    union {
        float nought;        /* with scales that are powers of two: 1.5 * 2^23 times the scale */
        int32_t first_start; /* with others: the part of start that is the first half's */
    };
};

/* What only types read whose halves have scales. All of these take powers of two, so without them it is not written. */
struct halves {
    int32_t starts[2];  /* as a cell's, for each half */
    float sums[2];      /* of each half's levels */
    int32_t wraps[2];   /* what wrapping sums start from: see wrapping_start */
};

/*
 * What signed weights read instead of a cell where one factor of a product of bytes must be unsigned (SPLIT_SIGNS). A level x below 0
 * gives -x * ~w = x * w + x, so sums start from the magnitudes of those levels. It lies where the halves would.
 */
struct split_cell {
    int8_t magnitudes[BLOCK];
    int8_t signs[BLOCK]; /* -1 below 0, else 0 */
    float scale;
    int32_t start;
};

static inline int padded(int columns) { return (columns + GROUP_COLUMNS - 1) / GROUP_COLUMNS * GROUP_COLUMNS; }

/* How often a token's levels stand in their padded row. Latent attention has matrices of 128 columns, and Gemma 4 of 256. */
static inline int repeats(int columns) { return columns == GROUP_COLUMNS / 4 || columns == GROUP_COLUMNS / 2 ? GROUP_COLUMNS / columns : 1; }

/* Bytes of a token in the layout for few tokens: two bytes a column, and 4 numbers per 32. */
static inline size_t token_bytes(int columns) { return 2 * (size_t)padded(columns) + 4 * sizeof(float) * (padded(columns) / BLOCK); }

/*
 * Where a half of block b of 16 lies in the other order. A register has the same half of several blocks: with AVX-512 of a quad
 * (0 2 4 6, 1 3 5 7, 8 10 12 14, 9 11 13 15), else of blocks b and b + 4.
 */
static inline int half_place(int b, int half) {
#ifdef __AVX512F__
    return (b / 8 * 2 + b % 2) * 128 + half * 64 + b % 8 / 2 * 16;
#else
    return b / 8 * 256 + b % 4 * 64 + half * 32 + b / 4 % 2 * 16;
#endif
}

/* The lanes in the order in which their blocks are walked: finished lanes can then be added as a stack, in the order of the tree. */
static const uint8_t LANE_ORDER[LANES] = {0, 8, 4, 12, 2, 10, 6, 14, 1, 9, 5, 13, 3, 11, 7, 15};

/* Where each lane's blocks start in that walk; lane l has the blocks l, l + 16, ... */
static inline void walk_starts(int blocks, int starts[LANES]) {
    int next = 0;
    for (int i = 0; i < LANES; i++) {
        int lane = LANE_ORDER[i];
        starts[lane] = next;
        next += (blocks - lane + LANES - 1) / LANES;
    }
}

/* Tokens that pass a panel together; the last one of all may be missing. */
struct tile {
    int first, size;
};

static inline int tile_count(int tokens, int most) { return (tokens + most - 1) / most; }

/* Where some tokens' blocks lie. */
struct place {
    struct cell *cells;
    struct halves *halves;
    struct split_cell *split;
};

static inline size_t cell_count(int blocks, int tokens) { return (size_t)blocks * ((tokens + 1) / 2 * 2); }

/* Where the tile lies that begins with token first of so many. */
static inline struct place place_of(const void *packed, int blocks, int tokens, int first) {
    struct cell *cells = (struct cell *)packed;
    void *behind = cells + cell_count(blocks, tokens);
    size_t at = (size_t)blocks * first;
    return (struct place){cells + at, (struct halves *)behind + at, (struct split_cell *)behind + at};
}

/* Tile i of as few as can be, all of even sizes, and these as equal as can be: 6 to 12 if most is 12. */
static inline struct tile tile_at(int tokens, int most, int i) {
    int tiles = tile_count(tokens, most), pairs = (tokens + 1) / 2, least = pairs / tiles, longer = pairs % tiles;
    return (struct tile){2 * (i * least + (i < longer ? i : longer)), 2 * (least + (i < longer))};
}

#endif
