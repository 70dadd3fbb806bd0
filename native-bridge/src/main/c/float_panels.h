/*
 * F32, F16 and BF16 weights times many tokens, on AVX2. Sixteen rows are widened once, and transposed, so that vectors go along the rows.
 * The 16 lanes of the sum's order are then added up one after the other. That gives the bits of floats.h, without its conversions in the
 * inner loop and its horizontal sums. With AVX-512 it is hardly faster, and on ARM it has not been measured.
 */

/*
 * Tokens of a tile, whose sums fill the registers; the fewest that pay for the transposing; the columns of a run, whose activations stay
 * in L1 for all 16 lanes.
 */
enum { FLOAT_PANEL_TOKENS = 6, FLOAT_PANEL_LEAST = 32, FLOAT_RUN = 384 };

/* The vectors of a lane lie together, in the order of their columns. */
INLINE void pack_float_run(int type, const uint8_t *const rows[16], int first, int steps, f16s *run) {
    int size = type == F32 ? 4 : 2;
    for (int c = 0; c < 16 * steps; c += 16 / size) {
        f16s *to = run + c % 16 * steps + c / 16;
        i16s words[4];
        columns_of_rows(rows, (size_t)(first + c) * size, words);
#pragma GCC unroll 4
        for (int i = 0; i < 4; i++) {
            if (type == F32) {
                to[i * steps] = f_of_bits(words[i]);
            } else if (type == BF16) {
                to[2 * i * steps] = f_of_bits(i_shift_left(words[i], 16));
                to[(2 * i + 1) * steps] = f_of_bits(i_and(words[i], i_all(-65536)));
            } else {
                to[2 * i * steps] = f_of_lower16(words[i]);
                to[(2 * i + 1) * steps] = f_of_lower16(i_shift_right(words[i], 16));
            }
        }
    }
}

INLINE int float_steps(int columns, int first) { return (columns - first < FLOAT_RUN ? columns - first : FLOAT_RUN) / 16; }

static __attribute__((noinline)) void multiply_float_panel(const f16s *panel, int columns, const float *x, float *out, int out_stride) {
    f16s lanes[16][FLOAT_PANEL_TOKENS];
    for (int first = 0; first < columns; first += FLOAT_RUN) {
        int steps = float_steps(columns, first);
        const float *next = x + (first + FLOAT_RUN < columns ? first + FLOAT_RUN : FLOAT_PANEL_TOKENS * columns);
        for (int lane = 0; lane < 16; lane++) {
            const float *values = x + first + lane, *ahead = next + (size_t)(lane * FLOAT_PANEL_TOKENS / 16) * columns;
            f16s sums[FLOAT_PANEL_TOKENS];
#pragma GCC unroll 6
            for (int t = 0; t < FLOAT_PANEL_TOKENS; t++) {
                sums[t] = first == 0 ? f_zero() : f_load(&lanes[lane][t]);
            }
#pragma GCC unroll 2
            for (int step = 0; step < steps; step++) {
                f16s weights = f_load(panel++);
                _mm_prefetch((const char *)(ahead + 16 * step), _MM_HINT_T1);
#pragma GCC unroll 6
                for (int t = 0; t < FLOAT_PANEL_TOKENS; t++) {
                    sums[t] = f_fma(weights, f_all(values[(size_t)t * columns + 16 * step]), sums[t]);
                }
            }
#pragma GCC unroll 6
            for (int t = 0; t < FLOAT_PANEL_TOKENS; t++) {
                f_store((float *)&lanes[lane][t], sums[t]);
            }
        }
    }
    for (int t = 0; t < FLOAT_PANEL_TOKENS; t++) {
        f16s fours[4]; /* The order is that of f_tree. */
#pragma GCC unroll 4
        for (int i = 0; i < 4; i++) {
            fours[i] = f_add(f_add(lanes[i][t], lanes[i + 8][t]), f_add(lanes[i + 4][t], lanes[i + 12][t]));
        }
        f_store(out + (size_t)t * out_stride, f_add(f_add(fours[0], fours[2]), f_add(fours[1], fours[3])));
    }
}

/* Multiplies the first rows, if panels pay, and returns how many. */
INLINE int multiply_float_panels(int type, const uint8_t *w, int rows, int columns, const float *x, int tokens, float *out, int out_stride,
                                 f16s *panel) {
    int done = 0;
    for (; tokens >= FLOAT_PANEL_LEAST && columns % 16 == 0 && done + 16 <= rows; done += 16) {
        const uint8_t *starts[16];
        for (int r = 0; r < 16; r++) {
            starts[r] = w + (size_t)(done + r) * columns * (type == F32 ? 4 : 2);
        }
        for (int first = 0; first < columns; first += FLOAT_RUN) {
            pack_float_run(type, starts, first, float_steps(columns, first), panel + first);
        }
        for (int t = 0; t < tokens; t += FLOAT_PANEL_TOKENS) {
            size_t at = t + FLOAT_PANEL_TOKENS <= tokens ? t : tokens - FLOAT_PANEL_TOKENS; /* The last tile overlaps the one before. */
            multiply_float_panel(panel, columns, x + at * columns, out + at * out_stride + done, out_stride);
        }
    }
    return done;
}
