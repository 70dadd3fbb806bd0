/*
 * Many tokens: rows in lanes. Sixteen rows are packed to a panel once (panel_pack.h); then each tile of tokens goes over one or two of
 * them, and each token's levels are broadcast four at a time. Lane l of the order of sums has the blocks l, l + 16, ...; blocks are
 * walked lane by lane, and each four lanes are added as the tree adds them. Sums lie as [token][panel].
 */
#include "i8mm.h"
#include "panel_pack.h"

/* Rows that are packed at once, and then gone over tile by tile: two panels. More would leave L2. */
#define ROWS_AT_ONCE (2 * PANEL_ROWS)

/* Panels that share the loads of a tile's levels. */
#ifdef __AVX512F__
#define PANELS 2
#else
#define PANELS 1
#endif

/* Whether one half of a tile is multiplied while the other's sums are finished: takes 32 registers, and more where halves have scales. */
INLINE int in_turns(int type) { return PANELS == 2 && !sums_halves(type); }

/* One token's levels of four columns, for all rows. */
INLINE i16s four_of(const int8_t *levels) {
    int32_t four;
    memcpy(&four, levels, sizeof four);
    return i_all(four);
}

/* Adds four products, of 16 rows' columns 4 j on and one token's, to its sums. narrow: what of them is still in 16 bits. */
INLINE void panel_dot(int type, int j, i16s *sums, i16s *narrow, i16s weights, i16s four) {
#ifdef __AVX512F__
    (void)type, (void)j, (void)narrow;
    sums->v = _mm512_dpbusd_epi32(sums->v, weights.v, four.v);
#else
    int bits = level_bits(type), last = sums_halves(type) ? 3 : 7;
    dot4_narrow(bits, j, last, &sums->a, &narrow->a, weights.a, four.a);
    dot4_narrow(bits, j, last, &sums->b, &narrow->b, weights.b, four.b);
#endif
}

/* What a token's sums start from, by what starting_at (pack.h) made. */
INLINE i16s start_of(int type, int32_t start, float nought) {
    int32_t bits = 0;
    if (takes_powers(type)) {
        memcpy(&bits, &nought, sizeof bits);
    }
    return i_all(UNSIGNED_WEIGHTS ? start : bits - zero_level(type) * start);
}

INLINE struct place tokens_on(struct place x, int tokens) { return (struct place){x.cells + tokens, x.halves + tokens, x.split + tokens}; }

/* What is multiplied at once: a block of PANELS panels and some tokens' levels there. */
struct step {
    const uint8_t *panel;
    struct place x;
    const f16s *before; /* the lanes so far, or zeros */
    f16s *lanes;        /* and from now on */
    f16s *products;     /* where halves have scales: of the first half */
};

/* Whether a type reads split cells. */
INLINE int splits_signs(int type) { return SPLIT_SIGNS && is_signed(type) && !takes_powers(type) && !wrapping_zero(type); }

/* Whether the halves of a block are summed and scaled one after the other. */
INLINE int by_halves(int type) { return type == NVFP4 || (has_halves(type) && !wrapping_zero(type)); }

/* Adds the sum of one panel and token to its lane; of a first half, keeps it. */
INLINE void finish(int type, int half, const struct step *step, size_t apart, int i, i16s sum) {
    const uint8_t *panel = step->panel + i % PANELS * apart;
    const struct cell *x = step->x.cells + i / PANELS;
    const struct halves *halves = step->x.halves + i / PANELS;
    int is_scaled = takes_powers(type) && !wrapping_zero(type); /* by starting from nought */
    f16s product = is_scaled ? f_sub(f_of_bits(sum), f_all(x->nought)) : f_of(sum);
    if (type == NVFP4) {
        f16s scale = f_load(panel + SCALES_AT + 64 * half);
        if (half == 0) {
            step->products[i] = f_fma(product, f_mul(scale, f_all(x->scale)), step->before[i]);
        } else {
            step->lanes[i] = f_fma(f_mul(product, f_all(x->scale)), scale, step->products[i]);
        }
        return;
    }
    if (by_halves(type)) { /* sums of halves times their scales are exact: integers below 2^24, times a power of two */
        f16s scale = f_load(panel + halves_at(type) + 64 * half);
        if (half == 0) {
            step->products[i] = f_mul(scale, product);
            return;
        }
        product = f_fma(scale, product, step->products[i]);
    }
    f16s scale = f_load(panel + SCALES_AT);
    float x_scale = splits_signs(type) ? step->x.split[i / PANELS].scale : x->scale;
    f16s lane = f_fma(product, is_scaled ? scale : f_mul(scale, f_all(x_scale)), step->before[i]);
    if (has_constant(type)) {
        f16s total = f_all(x->sum);
        if (type == Q2_K) { /* of each half, times its factor: exact */
            const uint8_t *factors = panel + factors_at(type);
            total = f_mul(f_load(factors), f_all(halves->sums[0]));
            total = f_mul(f_fma(f_load(factors + 64), f_all(halves->sums[1]), total), f_all(x->scale));
        }
        lane = f_fma(total, f_load(panel + CONSTANTS_AT), lane);
    }
    step->lanes[i] = lane;
}

#if SPLIT_SIGNS
/* A step's sums from split cells. Any unit can do the exclusive or, whereas vpsignb would wait for the two that multiply. */
INLINE void take_split_step(int count, const struct step *step, i16s sums[]) {
    const struct split_cell *x = step->x.split;
#pragma GCC unroll 4
    for (int t = 0; t < count; t++) {
        sums[t] = i_all(x[t].start);
    }
#pragma GCC unroll 8
    for (int j = 0; j < 8; j++) {
        i16s weights = i_load(step->panel + 64 * j);
#pragma GCC unroll 4
        for (int t = 0; t < count; t++) {
            i16s magnitudes = four_of(x[t].magnitudes + 4 * j), flipped = i_xor(weights, four_of(x[t].signs + 4 * j));
            sums[t].a = now(_mm256_add_epi32(sums[t].a, widened(sums_of_two(magnitudes.a, flipped.a))));
            sums[t].b = now(_mm256_add_epi32(sums[t].b, widened(sums_of_two(magnitudes.b, flipped.b))));
        }
    }
}

/* A step's sums of a type that has a wrapping_zero. Widening applies the scales of the halves. */
INLINE void take_wrapping_step(int type, int count, const struct step *step, i16s sums[]) {
    int parts = 1 + has_halves(type);
#pragma GCC unroll 2
    for (int part = 0; part < parts; part++) {
        i16s narrow[TILE];
#pragma GCC unroll 8
        for (int t = 0; t < count; t++) {
            narrow[t] = i_all(has_halves(type) ? step->x.halves[t].wraps[part] : step->x.cells[t].start);
        }
#pragma GCC unroll 8
        for (int j = 4 * part; j < 4 * part + 8 / parts; j++) {
            i16s weights = i_load(step->panel + 64 * j);
#pragma GCC unroll 8
            for (int t = 0; t < count; t++) {
                i16s four = four_of(step->x.cells[t].levels + 4 * j);
                narrow[t].a = add_in_16(narrow[t].a, sums_of_two(weights.a, four.a));
                narrow[t].b = add_in_16(narrow[t].b, sums_of_two(weights.b, four.b));
            }
        }
        i16s factors = has_halves(type) ? i_load(step->panel + halves_at(type) + 64 * part) : i_all(0x10001);
#pragma GCC unroll 8
        for (int t = 0; t < count; t++) {
            i16s wide = {now(_mm256_madd_epi16(narrow[t].a, factors.a)), now(_mm256_madd_epi16(narrow[t].b, factors.b))};
            sums[t] = part == 0 ? wide : i_add(sums[t], wide);
        }
    }
}

/* The sums of one half of a block of NVFP4, still in 16 bits. */
INLINE void take_half(int half, int count, const struct step *step, i16s narrow[]) {
    const struct cell *x = step->x.cells;
#pragma GCC unroll 4
    for (int t = 0; t < count; t++) {
        __m256i first = _mm256_set1_epi32(x[t].first_start);
        narrow[t].a = narrow[t].b = half == 0 ? first : _mm256_sub_epi16(_mm256_set1_epi32(x[t].start), first);
    }
#pragma GCC unroll 4
    for (int j = 4 * half; j < 4 * half + 4; j++) {
        i16s weights = {now(load32(step->panel + 64 * j)), now(load32(step->panel + 64 * j + 32))};
#pragma GCC unroll 4
        for (int t = 0; t < count; t++) {
            i16s four = four_of(x[t].levels + 4 * j);
            narrow[t].a = add_in_16(narrow[t].a, sums_of_two(weights.a, four.a));
            narrow[t].b = add_in_16(narrow[t].b, sums_of_two(weights.b, four.b));
        }
    }
}

/* A whole step of NVFP4. The first halves wait in memory, which is a twentieth faster than to scale them at once. */
INLINE void add_nvfp4_step(int count, const struct step *step) {
    i16s firsts[TILE], narrow[TILE];
    take_half(0, count, step, narrow);
#pragma GCC unroll 4
    for (int t = 0; t < count; t++) {
        firsts[t] = (i16s){widened(narrow[t].a), widened(narrow[t].b)};
    }
    __asm__ volatile("" ::"r"(firsts) : "memory");
    take_half(1, count, step, narrow);
#pragma GCC unroll 4
    for (int t = 0; t < count; t++) { /* as in complete_sums */
        __asm__ volatile("" : "+x"(narrow[t].a), "+x"(narrow[t].b)::"memory");
    }
#pragma GCC unroll 4
    for (int t = 0; t < count; t++) {
        f16s x_scale = f_all(step->x.cells[t].scale), scale = f_mul(f_load(step->panel + SCALES_AT), x_scale);
        f16s lane = f_fma(f_of(firsts[t]), scale, step->before[t]);
        f16s second = f_mul(f_of((i16s){widened(narrow[t].a), widened(narrow[t].b)}), x_scale);
        step->lanes[t] = f_fma(second, f_load(step->panel + CONSTANTS_AT), lane);
    }
}
#endif

/* A step's sums; those of the former step, if there is one, are finished on the way. */
INLINE void take_step(int type, int half, int count, const struct step *step, i16s sums[], const struct step *former, i16s former_sums[],
                      size_t apart) {
#if SPLIT_SIGNS
    if (splits_signs(type)) {
        take_split_step(count, step, sums);
        return;
    }
    if (wrapping_zero(type)) {
        take_wrapping_step(type, count, step, sums);
        return;
    }
#endif
    int all = PANELS * count, registers = sums_halves(type) ? 4 : 8;
    i16s narrow[PANELS * TILE];
    const uint8_t *panel = step->panel;
    __asm__ volatile("" : "+r"(panel)); /* else the compiler keeps what the former step has read, and runs out of registers */
#pragma GCC unroll 16
    for (int t = 0; t < count; t++) {
        const struct cell *x = step->x.cells + t;
        int32_t of_cell = type != NVFP4 ? x->start : half == 0 ? x->first_start : x->start - x->first_start;
        i16s start = start_of(type, has_halves(type) ? step->x.halves[t].starts[half] : of_cell, x->nought);
#pragma GCC unroll 2
        for (int p = 0; p < PANELS; p++) {
            sums[t * PANELS + p] = start;
        }
    }
#if I8MM
    add_panel_pairs(16 * half, 16 * half + 4 * registers, count, panel, step->x.cells, sums);
    return;
#endif
#pragma GCC unroll 8
    for (int j = 0; j < registers; j++) {
        i16s weights[PANELS];
#pragma GCC unroll 2
        for (int p = 0; p < PANELS; p++) {
            weights[p] = i_load(panel + p * apart + 64 * (4 * half + j));
        }
#pragma GCC unroll 16
        for (int t = 0; t < count; t++) {
            i16s four = four_of(step->x.cells[t].levels + 4 * (4 * half + j));
#pragma GCC unroll 2
            for (int p = 0; p < PANELS; p++) {
                panel_dot(type, j, &sums[t * PANELS + p], &narrow[t * PANELS + p], weights[p], four);
            }
        }
        if (former) {
#pragma GCC unroll 16
            for (int i = j * all / registers; i < (j + 1) * all / registers; i++) {
                finish(type, 0, former, apart, i, former_sums[i]);
            }
        }
    }
}

/* Makes the compiler complete all integer sums before it scales one: it would put long chains of waiting instructions in a row. */
INLINE void complete_sums(int type, int count, i16s sums[]) {
#if SPLIT_SIGNS
#pragma GCC unroll 8
    for (int t = 0; t < count; t++) {
        if (!by_halves(type)) {
            __asm__ volatile("" : "+x"(sums[t].a), "+x"(sums[t].b)::"memory");
        }
    }
#else
    (void)type, (void)count, (void)sums;
#endif
}

/* Bytes that will be packed next: some are asked for with each step, so that memory works while products are added. */
struct ahead {
    const char *at;
    int lines; /* of 64 bytes, per step */
};

INLINE void ask_ahead(struct ahead *ahead) {
    for (int i = 0; i < ahead->lines; i++, ahead->at += 64) {
        _mm_prefetch(ahead->at, _MM_HINT_T0);
    }
}

/* Lanes that are kept until they are added: four, and the one that is worked on meanwhile. */
#define LANES_KEPT 5

/* Adds the four lanes that were walked from the first one on. */
INLINE void add_lanes(f16s lanes[LANES_KEPT][PANELS * TILE], int first, int count, f16s sums[]) {
    const f16s *a = lanes[first % LANES_KEPT], *b = lanes[(first + 1) % LANES_KEPT];
    const f16s *c = lanes[(first + 2) % LANES_KEPT], *d = lanes[(first + 3) % LANES_KEPT];
    for (int i = 0; i < count; i++) {
        sums[i] = f_add(f_add(a[i], b[i]), f_add(c[i], d[i]));
    }
}

/*
 * PANELS panels, apart bytes from each other, times a tile of 2 * count tokens, of which the first wanted are stored. In turns, a half of
 * the tokens is multiplied while the other half's sums are scaled and added: the processor looks too few instructions ahead to do so by
 * itself.
 */
INLINE void panel_tile(int type, int count, const uint8_t *panel, size_t apart, int blocks, struct place x, float *out,
                       int out_stride, int rows, int wanted, struct ahead *bytes_ahead) {
    enum { MOST = PANELS * TILE };
    f16s lanes[LANES_KEPT][MOST], quarters[4][MOST], unread[MOST], zeros[MOST], products[MOST];
    int all = PANELS * count;
    i16s sums[2][MOST];
    struct ahead ahead = *bytes_ahead; /* stays in registers */
#pragma GCC unroll 32
    for (int i = 0; i < 2 * all; i++) {
        zeros[i] = f_zero();
    }
    /* finished before there is a former step; panel and x may be at their ends then */
    const struct step nothing = {panel, x, zeros, unread, products};
    struct step former = nothing;
#pragma GCC unroll 32
    for (int i = 0; i < all; i++) {
        sums[1][i] = i_all(0);
    }
    for (int walked = 0; walked < LANES; walked++) {
        int lane = LANE_ORDER[walked];
        f16s *of_lane = lanes[walked % LANES_KEPT];
        const f16s *before = zeros;
        if (walked < wanted) { /* a result that is not in the cache would hold up all that is stored after it */
            const float *results = out + (size_t)walked * out_stride;
#pragma GCC unroll 2
            for (int p = 0; p < PANELS; p++) {
                _mm_prefetch((const char *)(results + p * PANEL_ROWS), _MM_HINT_T0);
            }
            _mm_prefetch((const char *)(results + PANELS * PANEL_ROWS - 1), _MM_HINT_T0); /* where lines begin between results */
        }
        if (lane >= blocks) {
            memcpy(of_lane, zeros, 2 * all * sizeof(f16s));
        }
        for (int b = lane; b < blocks; b += LANES, before = of_lane) {
            if (in_turns(type)) {
                struct step first = {panel, x, before, of_lane, products};
                struct step second = {panel, tokens_on(x, count), before + all, of_lane + all, products + all};
                ask_ahead(&ahead);
                take_step(type, 0, count, &first, sums[0], &former, sums[1], apart);
                ask_ahead(&ahead);
                take_step(type, 0, count, &second, sums[1], &first, sums[0], apart);
                former = second;
#if SPLIT_SIGNS
            } else if (type == NVFP4) {
                ask_ahead(&ahead);
                add_nvfp4_step(2 * count, &(struct step){panel, x, before, of_lane, products});
#endif
            } else {
                int together = 2 * count / PANELS;
#pragma GCC unroll 2
                for (int t = 0; t < 2 * count; t += together) {
                    ask_ahead(&ahead);
                    struct step step = {panel, tokens_on(x, t), before + t * PANELS, of_lane + t * PANELS, products};
#pragma GCC unroll 2
                    for (int half = 0; half < 1 + by_halves(type); half++) {
                        take_step(type, half, together, &step, sums[0], NULL, NULL, apart);
                        complete_sums(type, together, sums[0]);
#pragma GCC unroll 16
                        for (int i = 0; i < together * PANELS; i++) {
                            finish(type, half, &step, apart, i, sums[0][i]);
                        }
                    }
                }
            }
            panel += panel_block_bytes(type);
            x = tokens_on(x, 2 * count);
        }
        /* Of the last step half is still to be finished. Where each four lanes begin with a block, that block does it. */
        if (in_turns(type) && (walked == LANES - 1 || (walked % 4 == 3 && blocks < 4))) {
#pragma GCC unroll 32
            for (int i = 0; i < all; i++) {
                finish(type, 0, &former, apart, i, sums[1][i]);
                sums[1][i] = i_all(0);
            }
            former = nothing;
        }
        if (walked % 4 == 0 && walked > 0) {
            add_lanes(lanes, walked - 4, 2 * all, quarters[walked / 4 - 1]);
        }
    }
    add_lanes(lanes, LANES - 4, 2 * all, quarters[3]);
    for (int i = 0; i < 2 * all; i++) {
        int t = i / PANELS, first = i % PANELS * PANEL_ROWS;
        f16s sum = f_add(f_add(quarters[0][i], quarters[1][i]), f_add(quarters[2][i], quarters[3][i]));
        if (t < wanted && rows - first >= PANEL_ROWS) {
            f_store(out + (size_t)t * out_stride + first, sum);
        } else if (t < wanted && rows > first) {
            f_store_some(out + (size_t)t * out_stride + first, sum, rows - first);
        }
    }
    *bytes_ahead = ahead;
}

/* The same for each size that tile_at gives for batches that take panels. */
INLINE void panel_of_tile(int type, int size, const uint8_t *panel, size_t apart, int blocks, struct place x, float *out,
                          int out_stride, int rows, int wanted, struct ahead *ahead) {
#define SIZE(S)                                                                                                \
    case S:                                                                                                    \
        panel_tile(type, S / 2, panel, apart, blocks, x, out, out_stride, rows, wanted, ahead);                \
        break;
    switch (size) {
#if TILE == 12
        SIZE(6) SIZE(8) SIZE(10) SIZE(12)
#else
        SIZE(2) SIZE(4)
#endif
        default: break;
    }
#undef SIZE
}

/* How the weights are stored: bytes of eight blocks of 32, and what packs them as pack_panel does. */
struct packer {
    int strip_bytes;
    void (*pack)(const uint8_t *w, int count, int blocks, uint8_t *panel);
};

INLINE void multiply_panels(int type, struct packer packer, const uint8_t *w, int rows, int columns, const uint8_t *x, int tokens,
                            float *out, int out_stride, uint8_t *scratch) {
    enum { GROUP = PANELS * PANEL_ROWS };
    int blocks = columns / BLOCK, tiles = tile_count(tokens, TILE);
    size_t row_bytes = (size_t)blocks * packer.strip_bytes / STRIP_BLOCKS;
    size_t panel_bytes = (size_t)blocks * panel_block_bytes(type);
    size_t lines = ROWS_AT_ONCE * row_bytes / 64 + 1, steps = 2 * (size_t)blocks * tiles;
    for (int from = 0; from < rows; from += ROWS_AT_ONCE) {
        int here = rows - from < ROWS_AT_ONCE ? rows - from : ROWS_AT_ONCE;
        struct ahead ahead = {(const char *)w + (from + here) * row_bytes, (int)((lines + steps - 1) / steps)};
        const char *end = ahead.at + here * row_bytes;
        for (int r = 0; r < here; r += PANEL_ROWS) {
            packer.pack(w + (from + r) * row_bytes, here - r < PANEL_ROWS ? here - r : PANEL_ROWS, blocks,
                scratch + r / PANEL_ROWS * panel_bytes);
#if I8MM
            pair_panel_rows(scratch + r / PANEL_ROWS * panel_bytes, blocks, panel_block_bytes(type));
#endif
        }
        for (int i = 0; i < tiles; i++) {
            struct tile tile = tile_at(tokens, TILE, i);
            int wanted = tokens - tile.first < tile.size ? tokens - tile.first : tile.size;
            for (int r = 0; r < here; r += GROUP) {
                if (ahead.at >= end) {
                    ahead.lines = 0;
                }
                panel_of_tile(type, tile.size, scratch + r / PANEL_ROWS * panel_bytes, panel_bytes, blocks,
                    place_of(x, blocks, tokens, tile.first), out + (size_t)tile.first * out_stride + from + r, out_stride,
                    here - r < GROUP ? here - r : GROUP, wanted, &ahead);
            }
        }
    }
}
