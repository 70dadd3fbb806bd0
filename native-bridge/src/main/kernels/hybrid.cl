/* The operations of CacheOp.java, which says what each computes. It is compiled after rows.cl. */

/* Positions first..end-1 lead from one state block to another, or to the same. Block -1 stands for zeros. */
typedef struct {
    int first, end, from, to;
} Run;

/* A slice's record in the batch's description, which its runs follow. Position p is row p + shift of the batch. */
typedef struct {
    int shift, first, end, runs;
} Slice;

#define RECORD(index) ((GLOBAL const Slice *)(batch + batch[records_at + (index)]))
#define RUN(slice, number) ((GLOBAL const Run *)((slice) + 1) + (number))

KERNEL void see_ahead(GLOBAL const float *ahead, GLOBAL int *batch, int records_at, int last_at, int count) {
    EACH(token);
    batch[last_at + token] = batch[token] + index_within(ahead[token], 0, RECORD(token)->end - 1 - batch[token]);
}

/* A block has stride values. The places of the records begin at records_at, for each token or for each slice. */
#define STATE_PARAMETERS GLOBAL const int *batch, GLOBAL float *states, int stride, int records_at

/* One work-item takes one column of a head's state through a slice. Columns do not depend on each other. */
KERNEL void recur(
        STATE_PARAMETERS, GLOBAL const float *queries, GLOBAL const float *keys, GLOBAL const float *values,
        GLOBAL const float *decays, GLOBAL const float *strengths, GLOBAL float *out, int heads, int key_heads, int key_size, int size,
        int grouped, int delta_rule, int by_row, int count) {
    EACH(i);
    GLOBAL const Slice *slice = RECORD(i / size / heads);
    int c = i % size, head = i / size % heads;
    int key_head = grouped ? head / (heads / key_heads) : head % key_heads;
    states += head * key_size * size + c;
    for (int number = 0; number < slice->runs; number++) {
        Run run = *RUN(slice, number);
        GLOBAL float *state = states + (wide)run.to * stride;
        for (int n = 0; run.from != run.to && n < key_size; n++) {
            state[n * size] = run.from < 0 ? 0.0f : states[(wide)run.from * stride + n * size];
        }
        for (int row = run.first + slice->shift; row < run.end + slice->shift; row++) {
            int key = (row * key_heads + key_head) * key_size, at = row * heads + head;
            float decay = by_row ? 1.0f : decays[at], recalled = 0.0f, sum = 0.0f;
            for (int n = 0; delta_rule && n < key_size; n++) {
                recalled = fma(by_row ? keys[key + n] * decays[at * key_size + n] : keys[key + n], state[n * size], recalled);
            }
            float update = strengths[at] * (values[at * size + c] - decay * recalled);
            for (int n = 0; n < key_size; n++) {
                float next = fma(keys[key + n], update, state[n * size] * (by_row ? decays[at * key_size + n] : decay));
                state[n * size] = next;
                sum = fma(queries[key + n], next, sum);
            }
            out[at * size + c] = sum;
        }
    }
}

/* The state is a ring of the last kept rows of in. */
#define HISTORY_PARAMETERS STATE_PARAMETERS, GLOBAL const float *in, int width, int kept
#define INPUT(token, position, c) input_at(batch, states, stride, records_at, in, width, kept, token, position, c)

FUNCTION float input_at(HISTORY_PARAMETERS, int token, int position, int c) {
    GLOBAL const Slice *slice = RECORD(token);
    if (position >= slice->first) {
        return in[(wide)(position + slice->shift) * width + c];
    }
    return position < 0 ? 0.0f : states[(wide)RUN(slice, 0)->from * stride + position % kept * width + c];
}

/* One work-item for each value of each slice's ring. */
KERNEL void remember(HISTORY_PARAMETERS, int count) {
    EACH(i);
    int at = i % (kept * width);
    GLOBAL const Slice *slice = RECORD(i / (kept * width));
    for (int number = 0; number < slice->runs; number++) {
        Run run = *RUN(slice, number);
        int position = run.end - 1 - (run.end - 1 + kept - at / width) % kept;
        states[(wide)run.to * stride + at] = position >= run.first ? in[(wide)(position + slice->shift) * width + at % width]
                                             : run.from < 0        ? 0.0f
                                                                   : states[(wide)run.from * stride + at];
    }
}

KERNEL void convolve(
        HISTORY_PARAMETERS, GLOBAL const float *weight, int weights, GLOBAL const float *bias, int biases, GLOBAL float *out,
        int dilation, int count) {
    EACH(i);
    int c = i % width, token = i / width, taps = weights / width;
    float sum = biases > 0 ? bias[c] : 0.0f;
    for (int tap = 0; tap < taps; tap++) {
        sum = fma(INPUT(token, batch[token] - (taps - 1 - tap) * dilation, c), weight[tap * width + c], sum);
    }
    out[i] = sum;
}

KERNEL void compress(
        HISTORY_PARAMETERS, GLOBAL const float *bias, int biases, GLOBAL float *out, int ratio, int reach, int size, int count) {
    EACH(i);
    int token = i / size, end = batch[token] + 1;
    float greatest = -INFINITY, total = 1.0f, sum = 0.0f;
    for (int position = end < reach ? 0 : end - reach; end % ratio == 0 && position < end; position++) {
        int c = i % size + (reach > ratio && position >= end - ratio ? size : 0);
        float score = biases > 0 ? INPUT(token, position, width / 2 + c) + bias[position % ratio * (width / 2) + c] : 0.0f;
        float next = fmax(greatest, score), fading = exponential(greatest - next), share = exponential(score - next);
        total = fma(total, fading, share);
        sum = fma(sum, fading, share * INPUT(token, position, c));
        greatest = next;
    }
    out[i] = sum / total;
}

/* numbers: a multiplier for each id, then the size of each head, then its offset. */
KERNEL void hash_ngrams(HISTORY_PARAMETERS, GLOBAL const wide *numbers, GLOBAL int *rows, int ids, int heads, int end_token, int count) {
    EACH(i);
    int token = i / heads, head = i % heads, hidden = 0;
    wide hash = (wide)(int)in[token] * numbers[0];
    for (int back = 1; back <= 1 + head / (heads / (ids - 1)); back++) {
        int id = (int)INPUT(token, batch[token] - back, 0);
        hidden |= back > batch[token] || id == end_token;
        hash ^= (wide)(hidden ? end_token : id) * numbers[back];
    }
    rows[i] = (int)(hash % numbers[ids + head] + numbers[ids + heads + head]);
}

/* A part with one row of size values for each ratio positions. */
#define ROW_PARAMETERS GLOBAL const int *batch, GLOBAL uchar *cache, int page_bytes, int tables, int ratio, int size, int halves

FUNCTION GLOBAL uchar *row_at(ROW_PARAMETERS, int token, int row) {
    int position = (row + 1) * ratio - 1;
    return cache + (wide)batch[batch[tables + token] + position / PAGE] * page_bytes + position % PAGE / ratio * size * (halves ? 2 : 4);
}

#define ROW(token, row) row_at(batch, cache, page_bytes, tables, ratio, size, halves, token, row)

FUNCTION float column_of(GLOBAL const uchar *row, int c, int halves) {
    return halves ? HALF_AT(row + 2 * c) : ((GLOBAL const float *)row)[c];
}

FUNCTION float row_product(GLOBAL const uchar *row, int first, int size, int halves, GLOBAL const float *query) {
    float product = 0.0f;
    for (int c = 0; c < size; c++) {
        product = fma(column_of(row, first + c, halves), query[c], product);
    }
    return product;
}

KERNEL void store_rows(ROW_PARAMETERS, GLOBAL const float *values, int count) {
    EACH(i);
    int token = i / size;
    if ((batch[token] + 1) % ratio != 0) {
        return;
    }
    GLOBAL uchar *row = ROW(token, batch[token] / ratio);
    if (halves) {
        HALF_TO(half_or_nan(values[i]), row + 2 * (i % size));
    } else {
        ((GLOBAL float *)row)[i % size] = values[i];
    }
}

/* Each token has room for most scores. They are written as whole numbers of the same order. */
KERNEL void score_blocks(
        ROW_PARAMETERS, GLOBAL const float *queries, GLOBAL const float *weights, GLOBAL uint *scores, int has_weights, int heads,
        int most, int count) {
    EACH(i);
    int token = i / most;
    float score = 0.0f;
    for (int head = token * heads; i % most < (batch[token] + 1) / ratio && head < (token + 1) * heads; head++) {
        float product = row_product(ROW(token, i % most), 0, size, halves, queries + (wide)head * size);
        score = fma(has_weights ? weights[head] : 1.0f, fmax(product, 0.0f), score);
    }
    scores[i] = score < 0.0f ? ~FLOAT_TO_BITS(score) : FLOAT_TO_BITS(score) | 0x80000000u;
}

/* One group for each token finds the least score that is taken, bit by bit. Then each lane writes what it takes of its stretch. */
KERNEL void select_blocks(GLOBAL const int *batch, GLOBAL const uint *scores, GLOBAL float *out, int ratio, int most, int wanted) {
    SHARED float scratch[WIDE_LANES];
    SHARED int above[WIDE_LANES];
    SHARED int equal[WIDE_LANES];
    int lane = ITEM(0), blocks = (batch[GROUP(0)] + 1) / ratio, each = (blocks + WIDE_LANES - 1) / WIDE_LANES;
    int first = lane * each, end = first + each < blocks ? first + each : blocks;
    int surplus = -wanted, ties_before = 0, next = 0;
    uint least = 0;
    scores += (wide)GROUP(0) * most;
    for (int bit = 31; bit >= 0; bit--) {
        int found = 0;
        for (int block = lane; block < blocks; block += WIDE_LANES) {
            found += scores[block] >= (least | 1u << bit);
        }
        least |= group_sum((float)found, scratch) >= (float)wanted ? 1u << bit : 0u;
    }
    above[lane] = 0;
    equal[lane] = 0;
    for (int block = first; block < end; block++) {
        above[lane] += scores[block] > least;
        equal[lane] += scores[block] == least;
    }
    BARRIER;
    for (int other = 0; other < WIDE_LANES; other++) {
        surplus += above[other] + equal[other];
        next += other < lane ? above[other] : 0;
        ties_before += other < lane ? equal[other] : 0;
    }
    surplus = surplus > 0 ? surplus : 0;
    next += ties_before > surplus ? ties_before - surplus : 0;
    for (int block = first; block < end; block++) {
        if (scores[block] > least || (scores[block] == least && ties_before++ >= surplus)) {
            out[(wide)GROUP(0) * wanted + next++] = (float)block;
        }
    }
    /* Attention ignores the places beyond the blocks so far, but the whole row may travel to the next stage. */
    for (int place = blocks + lane; place < wanted; place += WIDE_LANES) {
        out[(wide)GROUP(0) * wanted + place] = (float)place;
    }
}

/*
 * One group for each head (dimension 0) and token (1), with a running maximum. A token sees the rows of its blocks first, which lie in
 * others, and then its last positions. block_size is 0 without blocks; own says that a block stands for the rows of its positions.
 */
KERNEL void attend_rows(
        ROW_PARAMETERS, GLOBAL uchar *others, int other_page_bytes, int other_tables, int block_size, int own,
        GLOBAL const float *selected, int selections, GLOBAL const float *queries, GLOBAL float *out, GLOBAL const float *sinks,
        int sink_count, int heads, int kv_heads, int key_size, int value_size, int values_at, int window, float scale) {
    SHARED float scratch[WIDE_LANES];
    SHARED float shares[WIDE_LANES];
    SHARED wide places[WIDE_LANES];
    int lane = ITEM(0), head = GROUP(0), token = GROUP(1), kv_head = head / (heads / kv_heads), end = batch[token] + 1;
    int finished = block_size > 0 ? end / block_size : 0, each = own ? block_size : 1;
    int of_blocks = (selections > 0 && selections < finished ? selections : finished) * each;
    int first = own ? finished * each : window > 0 && end > window ? end - window : 0;
    int count = of_blocks + end - first;
    float greatest = sink_count > 0 ? sinks[head] : -INFINITY, total = 1.0f;
    queries += ((wide)token * heads + head) * key_size;
    out += ((wide)token * heads + head) * value_size;
    for (int base = 0; base < count; base += WIDE_LANES) {
        int i = base + lane;
        float score = -INFINITY;
        if (i < of_blocks) {
            int block = selections > 0 ? index_within(selected[(wide)token * selections + i / each], 0, finished - 1) : i / each;
            int row = block * each + i % each;
            places[lane] = row_at(batch, others, other_page_bytes, other_tables, block_size / each, size, halves, token, row) - others;
        } else if (i < count) {
            places[lane] = ROW(token, first + i - of_blocks) - cache;
        }
        if (i < count) {
            score = scale * row_product((i < of_blocks ? others : cache) + places[lane], kv_head * key_size, key_size, halves, queries);
        }
        float next = fmax(greatest, group_max(score, scratch)), fading = exponential(greatest - next);
        shares[lane] = exponential(score - next);
        total = fma(total, fading, group_sum(shares[lane], scratch));
        greatest = next;
        for (int c = lane; c < value_size; c += WIDE_LANES) {
            float sum = base == 0 ? 0.0f : out[c] * fading;
            for (int k = 0; k < WIDE_LANES && base + k < count; k++) {
                GLOBAL const uchar *row = (base + k < of_blocks ? others : cache) + places[k];
                sum = fma(shares[k], column_of(row, values_at + kv_head * value_size + c, halves), sum);
            }
            out[c] = base + WIDE_LANES < count ? sum : sum / total;
        }
        BARRIER;
    }
}
