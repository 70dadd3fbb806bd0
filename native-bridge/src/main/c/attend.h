/*
 * Attention over pages of 16 positions: AttentionBlock.java says what a block is, HostSequence.java how keys and values lie in pages,
 * ReductionOrder.java in which order is added. Positions lie in lanes for scores, a head's values for the sums over positions.
 */
#include "blocks.h"
#include "exponential.h"
#include "shoal.h"

#define PAGE 16

/*
 * A tile is some queries times some vectors of 16: pages of keys, or columns of values. Its sums fill the registers whatever the number of
 * queries is, since each sum waits for its previous step.
 */
#ifdef __AVX512F__
enum { TILE_QUERIES = 8, TILE_SUMS = 16, TILE_VECTORS = 4 };
#else
enum { TILE_QUERIES = 6, TILE_SUMS = 6, TILE_VECTORS = 4 };
#endif

INLINE int vectors_for(int queries) { return 4 * queries <= TILE_SUMS ? 4 : 2 * queries <= TILE_SUMS ? 2 : 1; }

/* Pages that all queries pass while they are in L1. The next ones are prefetched meanwhile: pages lie far apart. */
#define RUN_PAGES 4

/* Scores lie as (runs, queries, RUN), and pass L1 twice: once for their maximum, and once for their exponentials. */
enum { RUN = RUN_PAGES * PAGE };

INLINE int min_of(int a, int b) { return a < b ? a : b; }
INLINE int max_of(int a, int b) { return a > b ? a : b; }

INLINE int first_seen(const struct attention *a, int query) {
    int position = a->first_position + query / a->heads;
    return a->window == 0 ? 0 : max_of(0, position - a->window + 1);
}

INLINE int end_seen(const struct attention *a, int query) { return a->first_position + query / a->heads + 1; }

INLINE size_t query_offset(const struct attention *a, int query) {
    return (size_t)(query / a->heads) * a->stride + (size_t)(query % a->heads) * a->size;
}

INLINE const uint8_t *page_at(const struct attention *a, int page) { return (const uint8_t *)(uintptr_t)a->pages[page]; }

/* The page that is prefetched while this one is read, or the last one. */
INLINE const uint8_t *page_ahead(const struct attention *a, int page, int span) {
    return page_at(a, min_of(page + RUN_PAGES, span / PAGE - 1));
}

/* Bytes of 16 numbers of a cache. */
INLINE int vector_bytes(int type) { return type == CACHE_F32 ? 64 : type == CACHE_F16 ? 32 : 17; }

/* Scaled products of count queries with the keys of some pages from page on: sums in rising order of columns. q: (size, count). */
INLINE void score_pages(int type, int count, int pages, const struct attention *a, int page, const float *q, float *scores, int span) {
    f16s sums[TILE_VECTORS][TILE_QUERIES];
    const uint8_t *k[TILE_VECTORS], *ahead[TILE_VECTORS];
#pragma GCC unroll 4
    for (int p = 0; p < pages; p++) {
        k[p] = page_at(a, page + p) + a->keys;
        ahead[p] = page_ahead(a, page + p, span) + a->keys;
#pragma GCC unroll 8
        for (int t = 0; t < count; t++) {
            sums[p][t] = f_zero();
        }
    }
    size_t size = a->size, step = type == CACHE_Q8_0 ? 32 : size;
    for (size_t block = 0; block < size; block += step) {
        f16s scales[TILE_VECTORS];
#pragma GCC unroll 4
        for (int p = 0; p < pages; p++) {
            scales[p] = type == CACHE_Q8_0 ? f_of_halves_at(k[p] + block * 17) : f_zero();
        }
        for (size_t c = block; c < block + step; c++) {
#pragma GCC unroll 4
            for (int p = 0; p < pages; p++) {
                _mm_prefetch((const char *)ahead[p] + vector_bytes(type) * c, _MM_HINT_T0);
                f16s keys = type == CACHE_F32   ? f_load(k[p] + 64 * c)
                            : type == CACHE_F16 ? f_of_halves_at(k[p] + 32 * c)
                                                : f_mul(scales[p], f_of_signed(load16(k[p] + block * 17 + 32 + 16 * (c - block))));
#pragma GCC unroll 8
                for (int t = 0; t < count; t++) {
                    sums[p][t] = f_fma(keys, f_all(q[c * count + t]), sums[p][t]);
                }
            }
        }
    }
#pragma GCC unroll 4
    for (int p = 0; p < pages; p++) {
#pragma GCC unroll 8
        for (int t = 0; t < count; t++) {
            f_store(scores + t * RUN + PAGE * ((page + p) % RUN_PAGES), f_mul(sums[p][t], f_all(a->scale)));
        }
    }
}

/* count queries over a run of pages. */
INLINE void score_run(int type, int count, const struct attention *a, int page, const float *q, float *scores, int span) {
    int end = min_of(page + RUN_PAGES, span / PAGE), pages = vectors_for(count);
    for (; pages > 1 && page + pages <= end; page += pages) {
        score_pages(type, count, pages, a, page, q, scores, span);
    }
    for (; page < end; page++) {
        score_pages(type, count, 1, a, page, q, scores, span);
    }
}

/* Caps a query's scores in a run of so many positions, hides those outside from..to-1, and raises its highest ones. */
INLINE void finish_scores(const struct attention *a, float *scores, int positions, int from, int to, float *highest) {
    f16s cap = f_all(a->cap), most = f_load(highest);
    for (int i = 0; i < positions && a->cap != 0; i += PAGE) {
        f_store(scores + i, f_mul(cap, f_tanh(f_div(f_load(scores + i), cap))));
    }
    for (int i = 0; i < min_of(from, positions); i++) {
        scores[i] = -__builtin_inff();
    }
    for (int i = max_of(to, 0); i < positions; i++) {
        scores[i] = -__builtin_inff();
    }
    for (int i = 0; i < positions; i += PAGE) {
        most = f_max(most, f_load(scores + i));
    }
    f_store(highest, most);
}

/* Writes the exponentials of a query's scores in a run, and adds them to its lanes. */
INLINE void soften(const float *scores, int positions, float max, float *shares, float *lanes) {
    f16s sums = f_load(lanes);
    for (int i = 0; i < positions; i += PAGE) {
        f16s share = f_exp_of_negative(f_sub(f_load(scores + i), f_all(max)));
        f_store(shares + i, share);
        sums = f_add(sums, share);
    }
    f_store(lanes, sums);
}

/* 16 of a position's values, from column c on. */
INLINE f16s values_at(int type, const uint8_t *v, int slot, int size, int c) {
    if (type == CACHE_Q8_0) {
        const uint8_t *block = v + (size_t)(slot * (size / 32) + c / 32) * 34;
        return f_mul(f_all(half_at(block)), f_of_signed(load16(block + 2 + c % 32)));
    }
    size_t at = (size_t)slot * size + c;
    return type == CACHE_F32 ? f_load(v + 4 * at) : f_of_halves_at(v + 2 * at);
}

/*
 * Adds the values of positions from..to-1 of a run, times each query's shares, to some columns of count queries' sums. Positions count from the
 * first page on. totals: (count, size).
 */
INLINE void value_tile(int type, int count, int vectors, const struct attention *a, int c, int from, int to, const float *shares,
                       int span, float *totals) {
    int size = a->size;
    f16s sums[TILE_VECTORS][TILE_QUERIES];
#pragma GCC unroll 32
    for (int i = 0; i < vectors * count; i++) {
        sums[i / count][i % count] = f_load(totals + i % count * size + c + 16 * (i / count));
    }
    for (int page = from / PAGE; page * PAGE < to; page++) {
        const uint8_t *v = page_at(a, page) + a->values;
        /* All tiles of a page prefetch another one from front to back between them, unless other threads have the other columns. */
        const char *ahead = (const char *)page_ahead(a, page, span) + a->values + (size_t)(a->phase ? c / 16 : c) * vector_bytes(type);
        size_t step = (a->phase ? size / 16 : vectors) * vector_bytes(type);
        const float *share = shares + page % RUN_PAGES * PAGE;
        for (int slot = max_of(0, from - page * PAGE), end = min_of(PAGE, to - page * PAGE); slot < end; slot++) {
#pragma GCC unroll 4
            for (int i = 0; i < vectors; i++) {
                if (type == CACHE_F32 || i % 2 == 0) {
                    _mm_prefetch(ahead + slot * step + i * vector_bytes(type), _MM_HINT_T0);
                }
                f16s values = values_at(type, v, slot, size, c + 16 * i);
#pragma GCC unroll 8
                for (int t = 0; t < count; t++) {
                    sums[i][t] = f_fma(f_all(share[t * RUN + slot]), values, sums[i][t]);
                }
            }
        }
    }
#pragma GCC unroll 32
    for (int i = 0; i < vectors * count; i++) {
        f_store(totals + i % count * size + c + 16 * (i / count), sums[i / count][i % count]);
    }
}

INLINE int first_column(const struct attention *a) { return a->phase ? 16 * a->from : 0; }
INLINE int end_column(const struct attention *a) { return a->phase ? 16 * a->to : a->size; }

/* value_tile for all columns of this thread. */
INLINE void value_run(int type, int count, const struct attention *a, int from, int to, const float *shares, int span, float *totals) {
    int c = first_column(a), end = end_column(a), vectors = vectors_for(count);
    if (from >= to) {
        return;
    }
    for (; vectors > 1 && c + 16 * vectors <= end; c += 16 * vectors) {
        value_tile(type, count, vectors, a, c, from, to, shares, span, totals);
    }
    for (; c < end; c += 16) {
        value_tile(type, count, 1, a, c, from, to, shares, span, totals);
    }
}

/* How many of the queries that are left go into the next tile. */
INLINE int tile_of(int left) { return left > TILE_QUERIES + 2 || left == TILE_QUERIES ? TILE_QUERIES : min_of(left, 4); }

/* Calls a function with a tile's number of queries as a constant. */
#define WITH_TILE(count, function, type, ...)                \
    switch (count) {                                         \
        case 1: function(type, 1, __VA_ARGS__); break;       \
        case 2: function(type, 2, __VA_ARGS__); break;       \
        case 3: function(type, 3, __VA_ARGS__); break;       \
        case 4: function(type, 4, __VA_ARGS__); break;       \
        default: function(type, TILE_QUERIES, __VA_ARGS__);  \
    }

/* A block's scratch: shoal_attend_bytes says how large it is. */
struct attending {
    int count, start, span; /* queries; the first position of the first page, and all pages' positions */
    float *heads;           /* (count, size): the queries first, and then the sums of values */
    float *lanes;           /* (count, 16): the highest scores first, and then the sums of shares */
    float *shares;          /* (count, RUN): of the present run */
    float *scores, *maxima; /* Where threads share them, they become the shares and their totals. */
};

INLINE void all_scores(int type, const struct attention *a, struct attending s) {
    for (int i = 0, tile; i < s.count; i += tile) {
        tile = tile_of(s.count - i);
        for (int t = 0; t < tile; t++) {
            const float *from = a->queries + query_offset(a, i + t);
            for (int c = 0; c < a->size; c++) {
                s.heads[i * a->size + c * tile + t] = from[c];
            }
            f_store(s.lanes + PAGE * (i + t), f_all(-__builtin_inff()));
        }
    }
    int all_from = first_seen(a, s.count - 1) - s.start, all_to = end_seen(a, 0) - s.start;
    s.scores += (size_t)a->from * s.count * RUN;
    for (int low = a->from * RUN; low < (a->phase ? a->to * RUN : s.span); low += RUN, s.scores += s.count * RUN) {
        for (int i = 0, tile; i < s.count; i += tile) {
            tile = tile_of(s.count - i);
            WITH_TILE(tile, score_run, type, a, low / PAGE, s.heads + i * a->size, s.scores + i * RUN, s.span)
        }
        int is_seen = all_from <= low && low + RUN <= all_to, at = s.start + low;
        for (int i = 0; i < s.count; i++) {
            if (is_seen) {
                finish_scores(a, s.scores + i * RUN, RUN, 0, RUN, s.lanes + PAGE * i);
            } else {
                finish_scores(a, s.scores + i * RUN, min_of(RUN, s.span - low), first_seen(a, i) - at, end_seen(a, i) - at, s.lanes + PAGE * i);
            }
        }
    }
}

/*
 * Queries lie in the order of their positions, so all of a tile see what both its first and its last one see. Each adds
 * what lies before and after that by itself: a share of 0 would not hide a value that is no number.
 */
INLINE void all_values(int type, const struct attention *a, struct attending s) {
    memset(s.heads, 0, sizeof(float) * s.count * a->size);
    memset(s.lanes, 0, sizeof(float) * s.count * PAGE);
    int step = a->phase ? PAGE : RUN; /* A few columns of a whole run would be prefetched in one burst, into a few sets of the cache. */
    for (int low = 0, high = step; low < s.span; low = high, high += step) {
        float *scores = s.scores + (size_t)(low / RUN) * s.count * RUN;
        s.shares = a->phase ? scores : s.shares;
        for (int i = 0; i < s.count && !a->phase; i++) {
            soften(scores + i * RUN, min_of(RUN, s.span - low), s.maxima[i], s.shares + i * RUN, s.lanes + PAGE * i);
        }
        for (int i = 0, tile; i < s.count; i += tile) {
            tile = tile_of(s.count - i);
            int from = first_seen(a, i + tile - 1) - s.start, to = max_of(from, end_seen(a, i) - s.start);
            for (int t = i; t < i + tile && low < from; t++) {
                value_run(type, 1, a, max_of(low, first_seen(a, t) - s.start), min_of(high, min_of(from, end_seen(a, t) - s.start)),
                    s.shares + t * RUN, s.span, s.heads + t * a->size);
            }
            WITH_TILE(tile, value_run, type, a, max_of(low, from), min_of(high, to), s.shares + i * RUN, s.span, s.heads + i * a->size)
            for (int t = i; t < i + tile && to < high; t++) {
                value_run(type, 1, a, max_of(low, to), min_of(high, end_seen(a, t) - s.start), s.shares + t * RUN, s.span,
                    s.heads + t * a->size);
            }
        }
    }
}

/* Prefetches the first run of keys or values, which no run before it does. */
INLINE void ask_first_run(int type, const struct attention *a, int64_t offset, int first, int span) {
    for (int at = 0; at < a->size * vector_bytes(type); at += 64) {
        for (int page = first; page < min_of(first + RUN_PAGES, span / PAGE); page++) {
            _mm_prefetch((const char *)page_at(a, page) + offset + at, _MM_HINT_T0);
        }
    }
}

INLINE float maximum_with_sink(const struct attention *a, int query, f16s highest) {
    float max = f_highest(highest);
    return a->sinks != NULL && a->sinks[query % a->heads] > max ? a->sinks[query % a->heads] : max;
}

INLINE float total_with_sink(const struct attention *a, int query, const float *lanes, float max) {
    float sum = f_tree(f_load(lanes));
    return a->sinks == NULL ? sum : sum + f_first(f_exp(f_all(a->sinks[query % a->heads] - max)));
}

/* Turns one query's scores into shares, in their place. */
static void all_shares(const struct attention *a, struct attending s, int query) {
    f16s highest = f_all(-__builtin_inff());
    for (int low = 0; low < s.span; low += RUN) {
        const float *scores = s.scores + (size_t)low * s.count + query * RUN;
        for (int i = 0; i < min_of(RUN, s.span - low); i += PAGE) {
            _mm_prefetch((const char *)(scores + 4 * RUN * s.count + i), _MM_HINT_T0);
            highest = f_max(highest, f_load(scores + i));
        }
    }
    float max = maximum_with_sink(a, query, highest);
    f_store(s.lanes, f_zero());
    for (int low = 0; low < s.span; low += RUN) {
        float *scores = s.scores + (size_t)low * s.count + query * RUN;
        soften(scores, min_of(RUN, s.span - low), max, scores, s.lanes);
    }
    s.maxima[query] = total_with_sink(a, query, s.lanes, max);
}

INLINE void attend_to(int type, const struct attention *a, float *scratch) {
    int count = a->rows * a->heads;
    int start = first_seen(a, 0) / PAGE * PAGE, span = (end_seen(a, count - 1) + PAGE - 1) / PAGE * PAGE - start;
    struct attending s = {.count = count, .start = start, .span = span, .heads = scratch};
    s.lanes = s.heads + (size_t)count * a->size;
    s.shares = s.lanes + count * PAGE;
    s.scores = a->phase ? a->shared : s.shares + count * RUN;
    s.maxima = s.scores + (size_t)count * ((span + RUN - 1) / RUN * RUN);
    if (a->phase == ATTEND_ALL || a->phase == ATTEND_SCORES) {
        ask_first_run(type, a, a->keys, a->from * RUN_PAGES, span);
        all_scores(type, a, s);
    }
    for (int i = a->from; i < a->to && a->phase == ATTEND_SHARES; i++) {
        all_shares(a, s, i);
    }
    if (a->phase == ATTEND_SCORES || a->phase == ATTEND_SHARES) {
        return;
    }
    ask_first_run(type, a, a->values, 0, a->phase ? 0 : span);
    for (int i = 0; i < count && !a->phase; i++) {
        s.maxima[i] = maximum_with_sink(a, i, f_load(s.lanes + PAGE * i));
    }
    all_values(type, a, s);
    for (int i = 0; i < count; i++) {
        float *out = a->out + query_offset(a, i);
        f16s inverse = f_all(1.0f / (a->phase ? s.maxima[i] : total_with_sink(a, i, s.lanes + PAGE * i, s.maxima[i])));
        for (int c = first_column(a); c < end_column(a); c += 16) {
            f_store(out + c, f_mul(f_load(s.heads + i * a->size + c), inverse));
        }
    }
}

/* One per type, so that the compiler sees it as a constant. */
#define OF_CACHE(T)                                                                                         \
    static __attribute__((noinline)) void attend_##T(const struct attention *a, float *scratch) { attend_to(T, a, scratch); }

OF_CACHE(CACHE_F32)
OF_CACHE(CACHE_F16)
OF_CACHE(CACHE_Q8_0)
