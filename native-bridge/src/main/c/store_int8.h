/* Int8Page.java's storeKey and storeValue, to the bit. multiply.h includes this after attend_int8.h. */

enum { STORED_LEVELS = 127, BF16_BITS = -65536 };

INLINE int32_t bits_of_float(float x) {
    int32_t bits;
    memcpy(&bits, &x, sizeof bits);
    return bits;
}

INLINE float float_of_bits(int32_t bits) {
    float x;
    memcpy(&x, &bits, sizeof x);
    return x;
}

INLINE float reach_of_row(const float *row, int size) {
    i16s most = i_all(0);
    for (int c = 0; c < size; c += 16) {
        most = i_max(most, i_of_bits(f_magnitude(f_load(row + c))));
    }
    return reach_of(most);
}

/* scratch: 2 * size floats. */
INLINE void store_key(uint8_t *keys, int slot, const float *in, int size, float *scratch) {
    float *key = rotate(in, size, scratch), *terms = key == scratch ? scratch + size : scratch;
    uint8_t *anchor = keys + PAGE * size + 64;
    if (slot == 0) {
        float inverse = STORED_LEVELS / reach_of_row(key, size);
        for (int c = 0; c < size; c += 16) {
            _mm_storeu_si128((__m128i *)(anchor + c), rounded_bytes(f_load(key + c), inverse, 0));
        }
    }
    f16s squares = f_zero(); /* Whole numbers below 2^24 add up exactly in any order. */
    for (int c = 0; c < size; c += 16) {
        f16s levels = f_of_signed(load16(anchor + c));
        squares = f_fma(levels, levels, squares);
        f_store(terms + c, f_pair_sums(f_mul(f_load(key + c), levels)));
    }
    float product = 0, square = f_tree(squares);
    for (int c = 0; c < size; c += 2) {
        product += terms[c];
    }
    uint32_t multiple = ((uint32_t)bits_of_float(product / (square > 1 ? square : 1)) + 0x8000) & BF16_BITS;
    f16s less = f_all(-float_of_bits(multiple));
    for (int c = 0; c < size; c += 16) {
        f_store(key + c, f_fma(f_of_signed(load16(anchor + c)), less, f_load(key + c)));
    }
    uint32_t scale = ((uint32_t)bits_of_float(reach_of_row(key, size) / STORED_LEVELS) + 0xffff) & BF16_BITS;
    uint32_t factors = scale | multiple >> 16;
    memcpy(keys + PAGE * size + 4 * slot, &factors, sizeof factors);
    float inverse = 1 / float_of_bits(scale);
    for (int c = 0; c < size; c += 16) {
        uint8_t levels[16];
        _mm_storeu_si128((__m128i *)levels, _mm_xor_si128(rounded_bytes(f_load(key + c), inverse, 0), _mm_set1_epi8(-128)));
        for (int i = 0; i < 16; i += 4) {
            memcpy(keys + PAGE * (c + i) + 4 * slot, levels + i, 4);
        }
    }
}

INLINE void store_value(uint8_t *values, int slot, const float *in, int size) {
    float reach = reach_of_row(in, size), scale = reach / STORED_LEVELS;
    memcpy(values + PAGE * size + 4 * slot, &scale, sizeof scale);
    /* Each lane has one column of four positions, of which only this one's byte changes. */
    i16s own = i_all((int)(255u << 8 * (slot & 3))), others = i_xor(own, i_all(-1));
    for (int c = 0; c < size; c += 16) {
        uint8_t *at = values + size * (slot & -4) + 4 * c;
        i16s levels = i_of_bits(f_fma(f_load(in + c), f_all(STORED_LEVELS / reach), f_all(ROUND)));
        levels = i_mul(i_and(levels, i_all(255)), i_all(1 << 8 * (slot & 3)));
        i_store(at, i_or(i_and(i_load(at), others), levels));
    }
    if (slot == 0) {
        memset(values + PAGE * size + 64, 0, size);
    }
}

static void store_int8(uint8_t *page_keys, uint8_t *page_values, int slot, const float *keys, const float *values, int heads, int size,
                       float *scratch) {
    size_t head_bytes = PAGE * size + 64 + size;
    for (int head = 0; head < heads; head++) {
        store_key(page_keys + head * head_bytes, slot, keys + head * size, size, scratch);
        store_value(page_values + head * head_bytes, slot, values + head * size, size);
    }
}
