/*
 * The operations of RowOp.java, which says what each computes, and the helpers of those in ProductOp.java. A kernel whose last
 * parameter is a count has one work-item for each; the others have one group of WIDE_LANES for each result. The length of an absent
 * vector is 0.
 */

/* Names this work-item i, and ends those of the last group that lie beyond count. */
#define EACH(i)                            \
    int i = GROUP(0) * ITEMS(0) + ITEM(0); \
    if (i >= count) return

/* Unlike fmin and fmax it keeps a NaN, which must reach the stage's results. */
FUNCTION float bounded(float x, float low, float high) {
    return x < low ? low : x > high ? high : x;
}

/* Ids and offsets come from other machines, so they are bounded before they index anything. */
FUNCTION int index_within(float x, int low, int high) {
    return x >= (float)high ? high : x > (float)low ? (int)x : low;
}

FUNCTION float softplus(float x) {
    return x > 20.0f ? x : log1p(exponential(x));
}

/* Copies one source of a Gather to the columns from to on of each run. */
KERNEL void gather(
        GLOBAL const float *in, GLOBAL float *out, int in_width, int first, int stride, int width, int runs, int run_width, int to,
        int count) {
    EACH(i);
    int run = i / width;
    out[(wide)run * run_width + to + i % width] = in[(wide)(run / runs) * in_width + first + run % runs * stride + i % width];
}

enum { LINEAR, SIGMOID, SILU, SOFTPLUS, EXP, SQUARED_RELU, CLAMP, SIGNED_ROOT };

FUNCTION float function_of(float x, int function, float a, float b) {
    switch (function) {
        case LINEAR: return a * x + b;
        case SIGMOID: return a / (1.0f + exponential(-x)) + b;
        case SILU: return x / (1.0f + exponential(-x));
        case SOFTPLUS: return softplus(x);
        case EXP: return exponential(x);
        case SQUARED_RELU: return x < 0.0f ? 0.0f : x * x;
        case CLAMP: return bounded(x, a, b);
        default: return (x > 0.0f ? 1.0f : x < 0.0f ? -1.0f : x) * SQRT(fmax(fabs(x), a));
    }
}

KERNEL void apply(GLOBAL float *values, int function, float a, float b, int count) {
    EACH(i);
    values[i] = function_of(values[i], function, a, b);
}

KERNEL void multiply_runs(GLOBAL const float *factors, GLOBAL float *values, int size, int count) {
    EACH(i);
    values[i] *= factors[i / size];
}

KERNEL void affine(
        GLOBAL float *values, GLOBAL const float *weight, int weights, GLOBAL const float *bias, int biases, int width, int count) {
    EACH(i);
    if (weights > 0) {
        values[i] *= weight[i % width / (width / weights)];
    }
    if (biases > 0) {
        values[i] += bias[i % width / (width / biases)];
    }
}

KERNEL void sum_runs(GLOBAL const float *in, GLOBAL float *out, int size) {
    SHARED float scratch[WIDE_LANES];
    float sum = 0.0f;
    for (int c = ITEM(0); c < size; c += WIDE_LANES) {
        sum += in[(wide)GROUP(0) * size + c];
    }
    sum = group_sum(sum, scratch);
    if (ITEM(0) == 0) {
        out[GROUP(0)] = sum;
    }
}

KERNEL void mix_streams(
        GLOBAL const float *in, GLOBAL const float *shares, GLOBAL float *out, int size, int sources, int targets, int count) {
    EACH(i);
    int token = i / size / targets;
    float sum = 0.0f;
    for (int from = token * sources; from < (token + 1) * sources; from++) {
        sum = fma(shares[from * targets + i / size % targets], in[(wide)from * size + i % size], sum);
    }
    out[i] = sum;
}

FUNCTION void divide_by_sum(GLOBAL float *values, int side, int step, float epsilon) {
    float sum = epsilon;
    for (int k = 0; k < side; k++) {
        sum += values[k * step];
    }
    for (int k = 0; k < side; k++) {
        values[k * step] /= sum;
    }
}

KERNEL void sinkhorn(GLOBAL float *values, int side, int iterations, float epsilon, int count) {
    EACH(token);
    values += token * side * side;
    for (int row = 0; row < side * side; row += side) {
        float greatest = -INFINITY;
        for (int k = row; k < row + side; k++) {
            greatest = fmax(greatest, values[k]);
        }
        for (int k = row; k < row + side; k++) {
            values[k] = exponential(values[k] - greatest);
        }
        divide_by_sum(values + row, side, 1, 0.0f);
        for (int k = row; k < row + side; k++) {
            values[k] += epsilon;
        }
    }
    for (int pass = 1; pass < 2 * iterations; pass++) {
        int along = pass % 2 == 1 ? side : 1;
        for (int line = 0; line < side; line++) {
            divide_by_sum(values + line * (side / along), side, along, epsilon);
        }
    }
}

KERNEL void token_ids(GLOBAL const int *batch, GLOBAL float *out, int ids_at, int count) {
    EACH(i);
    out[i] = (float)batch[ids_at + i];
}

KERNEL void whole_ids(GLOBAL const float *ids, GLOBAL int *out, int vocabulary, int count) {
    EACH(i);
    out[i] = index_within(ids[i], 0, vocabulary - 1);
}

KERNEL void scale_by_position(
        GLOBAL float *values, GLOBAL const int *batch, float growth, int period, int shift, int width, int count) {
    EACH(i);
    values[i] *= 1.0f + growth * log1p((float)((batch[i / width] + shift) / period));
}

KERNEL void rotate_pairs(
        GLOBAL float *values, GLOBAL const int *batch, GLOBAL const float *angles, GLOBAL const float *offsets, int has_offsets,
        int neighbours, int shift, int heads, int head_size, int first_column, int pairs, int count) {
    EACH(i);
    int pair = i % pairs, token = i / pairs / heads, distance = neighbours ? 1 : pairs;
    float offset = (float)shift + (has_offsets ? offsets[3 * token + pair % 3] : 0.0f);
    angles += 2 * ((wide)(batch[token] + index_within(offset, -batch[token], 0)) * pairs + pair);
    values += (wide)(i / pairs) * head_size + first_column + (neighbours ? 2 * pair : pair);
    float a = values[0], b = values[distance];
    values[0] = a * angles[0] - b * angles[1];
    values[distance] = a * angles[1] + b * angles[0];
}

/* How many of the values come before the one at an index, when the highest come first. */
FUNCTION int place_of(LOCAL const float *values, int count, int index) {
    int place = 0;
    for (int k = 0; k < count; k++) {
        place += values[k] > values[index] || (values[k] == values[index] && k < index);
    }
    return place;
}

enum { BY_SOFTMAX, BY_SIGMOID, BY_ROOT_OF_SOFTPLUS, BY_LOGIT };

/* There are at most WIDE_LANES groups of experts. trouble[0] becomes 1 if the logits are no numbers. */
KERNEL void choose_experts(
        GLOBAL const float *logits, GLOBAL const float *ids, GLOBAL float *choices, GLOBAL int *trouble, GLOBAL const float *bias,
        int biases, GLOBAL const float *table, int entries, GLOBAL const float *factors, int factor_count, int experts, int used,
        int rule, int groups, int groups_used, int normalise, float scale) {
    SHARED float scores[MAX_EXPERTS];
    SHARED float ranks[MAX_EXPERTS];
    SHARED float scratch[WIDE_LANES];
    int lane = ITEM(0), size = experts / groups;
    float greatest = -INFINITY, best = -INFINITY, second = -INFINITY, sum = 0.0f;
    logits += (wide)GROUP(0) * experts;
    choices += GROUP(0) * 2 * used;
    for (int e = lane; e < experts; e += WIDE_LANES) {
        greatest = fmax(greatest, logits[e]);
    }
    greatest = group_max(greatest, scratch);
    for (int e = lane; e < experts; e += WIDE_LANES) {
        scores[e] = rule == BY_SOFTMAX   ? exponential(logits[e] - greatest)
                    : rule == BY_SIGMOID ? function_of(logits[e], SIGMOID, 1.0f, 0.0f)
                    : rule == BY_LOGIT   ? logits[e]
                                         : SQRT(softplus(logits[e]));
        sum += scores[e];
    }
    sum = group_sum(sum, scratch);
    int sound = fabs(sum) < INFINITY;
    for (int e = lane; e < experts; e += WIDE_LANES) {
        scores[e] = !sound ? 0.0f : rule == BY_SOFTMAX ? scores[e] / sum : scores[e];
        ranks[e] = scores[e] + (biases > 0 ? bias[e] : 0.0f);
    }
    BARRIER;
    for (int e = lane * size; groups > 1 && lane < groups && e < (lane + 1) * size; e++) {
        second = fmax(second, fmin(best, ranks[e]));
        best = fmax(best, ranks[e]);
    }
    scratch[lane] = rule == BY_SOFTMAX && biases == 0 ? best : best + second;
    BARRIER;
    for (int e = lane; e < experts; e += WIDE_LANES) {
        ranks[e] = place_of(scratch, groups, e / size) < groups_used ? ranks[e] : -INFINITY;
    }
    BARRIER;
    for (int e = lane; e < experts; e += WIDE_LANES) {
        int place = place_of(ranks, experts, e);
        if (place < used) {
            choices[place] = entries > 0 ? table[index_within(ids[GROUP(0)], 0, entries / used - 1) * used + place] : (float)e;
        }
    }
    GLOBAL_BARRIER;
    for (int k = lane; k < used; k += WIDE_LANES) {
        int expert = (int)choices[k];
        float chosen = 0.0f;
        for (int other = 0; other < used; other++) {
            chosen += scores[(int)choices[other]];
        }
        float divisor = normalise ? fmax(chosen, 6.103515625e-5f) : 1.0f; /* the least normal F16 */
        choices[used + k] = scores[expert] / divisor * scale * (factor_count > 0 ? factors[expert] : 1.0f);
        if (!sound) {
            trouble[0] = 1;
        }
    }
}

KERNEL void split_choices(GLOBAL const float *choices, GLOBAL int *chosen, GLOBAL float *shares, int used, int count) {
    EACH(i);
    choices += i / used * 2 * used + i % used;
    chosen[i] = (int)choices[0];
    shares[i] = choices[used];
}

/* The gates are the first values of their rows and up the last, so one buffer may hold both. A gating of -1 is squared ReLU. */
KERNEL void activate(
        GLOBAL const float *gates, GLOBAL const float *up, GLOBAL float *out, int width, int stride, int gating, float limit,
        int count) {
    EACH(i);
    wide at = (wide)(i / width) * stride + i % width;
    out[i] = gating < 0 ? function_of(up[at], SQUARED_RELU, 0.0f, 0.0f)
                        : gated(bounded(gates[at], -INFINITY, limit), bounded(up[at + stride - width], -limit, limit), gating);
}

/* Gives what group_by_expert would if each token chose all heads. */
KERNEL void group_by_head(GLOBAL int *order, GLOBAL int *tiles, int heads, int tokens, int tile, int max_tiles, int count) {
    EACH(i);
    int each = (tokens + tile - 1) / tile, head = i / each, first = i % each * tile;
    order[i] = i % tokens * heads + i / tokens;
    if (i < max_tiles) {
        tiles[3 * i] = head < heads ? head : -1;
        tiles[3 * i + 1] = head * tokens + first;
        tiles[3 * i + 2] = tokens - first < tile ? tokens - first : tile;
    }
}
