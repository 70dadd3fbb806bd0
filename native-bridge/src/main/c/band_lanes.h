/* The lanes of a band: four rows that are multiplied together, eight blocks at a time. */
#ifndef BAND_LANES_H
#define BAND_LANES_H

#include "activations.h"
#include "blocks.h"

/* The rows of a band come from different parts of the matrix, so each is a stream of its own. */
enum { BAND_ROWS = STREAMS };

INLINE int strip_bytes(int type) { return STRIP_BLOCKS / type_parts(type) * type_bytes(type); }

/* One token's lanes 0..7 and 8..15 of each row of a band. */
struct band_lanes {
    __m256 of[2][BAND_ROWS];
};

INLINE __m256i add_as_floats(__m256i a, __m256i b) {
    return _mm256_castps_si256(_mm256_add_ps(_mm256_castsi256_ps(a), _mm256_castsi256_ps(b)));
}

/* Stores the trees of the first rows' lanes, `apart` numbers from each other, and clears all lanes. */
INLINE void finish_band(struct band_lanes *lanes, int rows, int tokens, float *out, int apart, int out_stride) {
    for (int t = 0; t < tokens; t++, lanes++, out += out_stride) {
        __m256i eights[BAND_ROWS], fours[2];
#pragma GCC unroll 4
        for (int r = 0; r < BAND_ROWS; r++) {
            eights[r] = _mm256_castps_si256(_mm256_add_ps(lanes->of[0][r], lanes->of[1][r]));
            lanes->of[0][r] = lanes->of[1][r] = _mm256_setzero_ps();
        }
#pragma GCC unroll 2
        for (int r = 0; r < 2; r++) {
            __m256i a = eights[r], b = eights[r + 2];
            fours[r] = add_as_floats(_mm256_permute2x128_si256(a, b, 0x20), _mm256_permute2x128_si256(a, b, 0x31));
        }
        __m256i twos = add_as_floats(_mm256_unpacklo_epi32(fours[0], fours[1]), _mm256_unpackhi_epi32(fours[0], fours[1]));
        float sums[8];
        _mm256_storeu_ps(sums, _mm256_castsi256_ps(add_as_floats(twos, _mm256_unpackhi_epi64(twos, twos))));
#pragma GCC unroll 4
        for (int r = 0; r < BAND_ROWS; r++) {
            if (r < rows) {
                out[r * apart] = sums[r / 2 * 4 + r % 2];
            }
        }
    }
}

#endif
