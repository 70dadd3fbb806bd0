package shoal.bridge.kernel.vector;

import static jdk.incubator.vector.VectorOperators.ASHR;
import static jdk.incubator.vector.VectorOperators.LSHL;
import static jdk.incubator.vector.VectorOperators.ROL;
import static shoal.bridge.kernel.vector.Lanes.INTS;
import static shoal.bridge.kernel.vector.Lanes.LEVELS;
import static shoal.bridge.kernel.vector.Lanes.LEVEL_WIDTH;
import static shoal.bridge.kernel.vector.Lanes.LONGS;
import static shoal.bridge.kernel.vector.Lanes.PAIRS;
import static shoal.bridge.kernel.vector.Lanes.SUMS;
import static shoal.bridge.kernel.vector.Lanes.WIDTH;

import jdk.incubator.vector.IntVector;
import jdk.incubator.vector.LongVector;
import jdk.incubator.vector.ShortVector;
import jdk.incubator.vector.VectorMask;
import jdk.incubator.vector.VectorShuffle;

/**
 * The exact integer products of one row's blocks with one token's. A block's products are left as 16 sums of 16 bits;
 * as many blocks as a vector has lanes of 32 bits are then folded into one vector of their sums, in 16 bits as long as
 * they fit: adding neighbours there is one operation where widening them first is four. An instance is one thread's
 * scratch space.
 *
 * <p>The loops call no helper between vector operations: see {@link RowLoop}.
 */
final class BlockSums {
    /** Sums of 16 bits that a {@link RowLoop} leaves per block or half. */
    static final int PRODUCTS = 16;

    /** Blocks whose low halves, and then high halves, lie one after another. */
    static final int HALVES = 8;

    /** Blocks folded at once: 8, or 4 with 128 bits. */
    private static final int STEP = SUMS.length();

    private static final VectorShuffle<Integer> BY_4 = swap(4);
    private static final VectorShuffle<Integer> BY_2 = swap(2);
    private static final VectorShuffle<Integer> BY_1 = swap(1);
    private static final VectorMask<Integer> BIT_4 = VectorMask.fromLong(SUMS, 0xf0);
    private static final VectorMask<Integer> BIT_2 = VectorMask.fromLong(SUMS, 0xcc);
    private static final VectorMask<Integer> BIT_1 = VectorMask.fromLong(SUMS, 0xaa);

    /** Blocks folded at once with 512 bits, two in each vector. */
    private static final int WIDE_STEP = 16;

    private static final boolean WIDE = WIDTH == WIDE_STEP;

    // Lanes of 64 bits: the compiler loads a shuffle's indices anew after each store to an array of their type.
    private static final VectorShuffle<Long> WIDE_BY_2 = wideSwap(2);
    private static final VectorShuffle<Long> WIDE_BY_1 = wideSwap(1);
    private static final VectorMask<Long> WIDE_BIT_2 = VectorMask.fromLong(LONGS, 0xcc);
    private static final VectorMask<Long> WIDE_BIT_1 = VectorMask.fromLong(LONGS, 0xaa);
    private static final VectorMask<Integer> ODD = VectorMask.fromLong(INTS, 0xaaaa);

    /** Lanes of even blocks come before those of odd ones. */
    private static final VectorShuffle<Integer> IN_ORDER =
            VectorShuffle.fromOp(INTS, lane -> ((lane & 1) * WIDE_STEP / 2 + lane / 2) % WIDTH);

    /** {@link #PRODUCTS} per block. With halves: of 8 low halves, then of 8 high halves, and so on. */
    final short[] products;

    /** Per block two signed bytes: the scale of its low half, and above it that of its high half. */
    final int[] scalePairs;

    /** Per block two bytes: the factor of its low half, and above it that of its high half. */
    final int[] factorPairs;

    private final RowLoop.Fold fold;
    private final int[] halfFolded;
    private final int[] halfSums;
    private final int[] sums;
    private final int[] factored;

    /** @param parts blocks of 32 columns @param fold what the loop leaves */
    BlockSums(int parts, RowLoop.Fold fold) {
        this.fold = fold;
        int step = WIDE ? WIDE_STEP : HALVES;
        int padded = (parts + step - 1) / step * step;
        int vectors = fold == RowLoop.Fold.HALVES || fold == RowLoop.Fold.EARLY_HALVES ? 2 * padded : padded;
        products = new short[vectors * PRODUCTS];
        halfFolded = new int[2 * vectors];
        halfSums = new int[vectors];
        scalePairs = new int[padded];
        factorPairs = new int[padded];
        sums = new int[padded];
        factored = new int[padded];
    }

    private static VectorShuffle<Integer> swap(int distance) {
        return VectorShuffle.fromOp(SUMS, lane -> (lane ^ distance) % SUMS.length());
    }

    private static VectorShuffle<Long> wideSwap(int distance) {
        return VectorShuffle.fromOp(LONGS, lane -> (lane ^ distance) % LONGS.length());
    }

    /** Returns each block's sum of products. The array is reused. */
    int[] fold() {
        switch (fold) {
            case EARLY -> {
                foldEarly();
                finishEarly(halfFolded, sums);
            }
            case EARLY_HALVES -> {
                foldEarly();
                finishEarly(halfFolded, halfSums);
                addHalves(halfSums, scalePairs, sums);
            }
            case LATE -> {
                if (WIDE) {
                    wideLate(products, sums);
                    return sums;
                }
                foldLate();
                finishLate(halfFolded, sums);
            }
            case HALVES -> {
                foldLate();
                finishLate(halfFolded, halfSums);
                addHalves(halfSums, scalePairs, sums);
            }
        }
        return sums;
    }

    private void foldEarly() {
        if (STEP == 8) {
            early(products, halfFolded);
        } else {
            earlyInFours(products, halfFolded);
        }
    }

    private void foldLate() {
        if (STEP == 8) {
            late(products, halfFolded);
        } else {
            lateInFours(products, halfFolded);
        }
    }

    /** Per block from index part on the sum of its halves' activation levels, from index at on, each times its factor. */
    int[] ofFactors(int[] lowSums, int[] highSums, int at, int part, int parts) {
        for (int i = 0; i < parts; i++) {
            int both = factorPairs[part + i];
            factored[i] = (both & 255) * lowSums[at + i] + (both >> 8) * highSums[at + i];
        }
        return factored;
    }

    /** 512 bits: eight vectors of two blocks each become one of 16 sums, added in 16 bits up to the last step. */
    private static void wideLate(short[] products, int[] sums) {
        for (int part = 0; part < sums.length; part += WIDE_STEP) {
            int at = part * PRODUCTS;
            LongVector a = ShortVector.fromArray(PAIRS, products, at).reinterpretAsLongs();
            LongVector b =
                    ShortVector.fromArray(PAIRS, products, at + 8 * WIDTH).reinterpretAsLongs();
            LongVector c =
                    ShortVector.fromArray(PAIRS, products, at + 4 * WIDTH).reinterpretAsLongs();
            LongVector d =
                    ShortVector.fromArray(PAIRS, products, at + 12 * WIDTH).reinterpretAsLongs();
            a = a.blend(b, WIDE_BIT_2)
                    .reinterpretAsShorts()
                    .add(b.blend(a, WIDE_BIT_2).rearrange(WIDE_BY_2).reinterpretAsShorts())
                    .reinterpretAsLongs();
            c = c.blend(d, WIDE_BIT_2)
                    .reinterpretAsShorts()
                    .add(d.blend(c, WIDE_BIT_2).rearrange(WIDE_BY_2).reinterpretAsShorts())
                    .reinterpretAsLongs();
            IntVector even = a.blend(c, WIDE_BIT_1)
                    .reinterpretAsShorts()
                    .add(c.blend(a, WIDE_BIT_1).rearrange(WIDE_BY_1).reinterpretAsShorts())
                    .reinterpretAsInts();
            a = ShortVector.fromArray(PAIRS, products, at + 2 * WIDTH).reinterpretAsLongs();
            b = ShortVector.fromArray(PAIRS, products, at + 10 * WIDTH).reinterpretAsLongs();
            c = ShortVector.fromArray(PAIRS, products, at + 6 * WIDTH).reinterpretAsLongs();
            d = ShortVector.fromArray(PAIRS, products, at + 14 * WIDTH).reinterpretAsLongs();
            a = a.blend(b, WIDE_BIT_2)
                    .reinterpretAsShorts()
                    .add(b.blend(a, WIDE_BIT_2).rearrange(WIDE_BY_2).reinterpretAsShorts())
                    .reinterpretAsLongs();
            c = c.blend(d, WIDE_BIT_2)
                    .reinterpretAsShorts()
                    .add(d.blend(c, WIDE_BIT_2).rearrange(WIDE_BY_2).reinterpretAsShorts())
                    .reinterpretAsLongs();
            IntVector odd = a.blend(c, WIDE_BIT_1)
                    .reinterpretAsShorts()
                    .add(c.blend(a, WIDE_BIT_1).rearrange(WIDE_BY_1).reinterpretAsShorts())
                    .reinterpretAsInts();
            IntVector both = even.blend(odd, ODD)
                    .reinterpretAsShorts()
                    .add(odd.blend(even, ODD)
                            .reinterpretAsLongs()
                            .lanewise(ROL, 32)
                            .reinterpretAsShorts())
                    .reinterpretAsInts();
            both.lanewise(LSHL, 16)
                    .lanewise(ASHR, 16)
                    .add(both.lanewise(ASHR, 16))
                    .rearrange(IN_ORDER)
                    .intoArray(sums, part);
        }
    }

    /** Of every {@link #STEP} blocks two vectors: of the even ones and of the odd ones, two lanes per block. */
    private static void early(short[] products, int[] halfFolded) {
        for (int i = 0; i < halfFolded.length / STEP; i++) {
            int at = ((i >> 1) * STEP + (i & 1)) * PRODUCTS;
            IntVector a = ShortVector.fromArray(LEVELS, products, at).reinterpretAsInts();
            IntVector b =
                    ShortVector.fromArray(LEVELS, products, at + 4 * PRODUCTS).reinterpretAsInts();
            IntVector c =
                    ShortVector.fromArray(LEVELS, products, at + 2 * PRODUCTS).reinterpretAsInts();
            IntVector d =
                    ShortVector.fromArray(LEVELS, products, at + 6 * PRODUCTS).reinterpretAsInts();
            a = a.lanewise(LSHL, 16).lanewise(ASHR, 16).add(a.lanewise(ASHR, 16));
            b = b.lanewise(LSHL, 16).lanewise(ASHR, 16).add(b.lanewise(ASHR, 16));
            c = c.lanewise(LSHL, 16).lanewise(ASHR, 16).add(c.lanewise(ASHR, 16));
            d = d.lanewise(LSHL, 16).lanewise(ASHR, 16).add(d.lanewise(ASHR, 16));
            IntVector e = a.blend(b, BIT_4).add(b.blend(a, BIT_4).rearrange(BY_4));
            IntVector f = c.blend(d, BIT_4).add(d.blend(c, BIT_4).rearrange(BY_4));
            e.blend(f, BIT_2).add(f.blend(e, BIT_2).rearrange(BY_2)).intoArray(halfFolded, i * STEP);
        }
    }

    /** The same in 16 bits: four of them per block. */
    private static void late(short[] products, int[] halfFolded) {
        for (int i = 0; i < halfFolded.length / STEP; i++) {
            int at = ((i >> 1) * STEP + (i & 1)) * PRODUCTS;
            IntVector a = ShortVector.fromArray(LEVELS, products, at).reinterpretAsInts();
            IntVector b =
                    ShortVector.fromArray(LEVELS, products, at + 4 * PRODUCTS).reinterpretAsInts();
            IntVector c =
                    ShortVector.fromArray(LEVELS, products, at + 2 * PRODUCTS).reinterpretAsInts();
            IntVector d =
                    ShortVector.fromArray(LEVELS, products, at + 6 * PRODUCTS).reinterpretAsInts();
            ShortVector e = a.blend(b, BIT_4).reinterpretAsShorts();
            ShortVector f = c.blend(d, BIT_4).reinterpretAsShorts();
            IntVector g = e.add(b.blend(a, BIT_4).rearrange(BY_4).reinterpretAsShorts())
                    .reinterpretAsInts();
            IntVector h = f.add(d.blend(c, BIT_4).rearrange(BY_4).reinterpretAsShorts())
                    .reinterpretAsInts();
            g.blend(h, BIT_2)
                    .reinterpretAsShorts()
                    .add(h.blend(g, BIT_2).rearrange(BY_2).reinterpretAsShorts())
                    .reinterpretAsInts()
                    .intoArray(halfFolded, i * STEP);
        }
    }

    /** As early, with 128 bits: four blocks at a time. */
    private static void earlyInFours(short[] products, int[] halfFolded) {
        for (int i = 0; i < halfFolded.length / STEP; i++) {
            int at = ((i >> 1) * STEP + (i & 1)) * PRODUCTS;
            IntVector a = ShortVector.fromArray(LEVELS, products, at).reinterpretAsInts();
            IntVector b =
                    ShortVector.fromArray(LEVELS, products, at + LEVEL_WIDTH).reinterpretAsInts();
            IntVector c =
                    ShortVector.fromArray(LEVELS, products, at + 2 * PRODUCTS).reinterpretAsInts();
            IntVector d = ShortVector.fromArray(LEVELS, products, at + 2 * PRODUCTS + LEVEL_WIDTH)
                    .reinterpretAsInts();
            a = a.lanewise(LSHL, 16).lanewise(ASHR, 16).add(a.lanewise(ASHR, 16));
            b = b.lanewise(LSHL, 16).lanewise(ASHR, 16).add(b.lanewise(ASHR, 16));
            c = c.lanewise(LSHL, 16).lanewise(ASHR, 16).add(c.lanewise(ASHR, 16));
            d = d.lanewise(LSHL, 16).lanewise(ASHR, 16).add(d.lanewise(ASHR, 16));
            IntVector e = a.add(b);
            IntVector f = c.add(d);
            e.blend(f, BIT_2).add(f.blend(e, BIT_2).rearrange(BY_2)).intoArray(halfFolded, i * STEP);
        }
    }

    /** As late, with 128 bits: four blocks at a time. */
    private static void lateInFours(short[] products, int[] halfFolded) {
        for (int i = 0; i < halfFolded.length / STEP; i++) {
            int at = ((i >> 1) * STEP + (i & 1)) * PRODUCTS;
            int next = at + 2 * PRODUCTS;
            IntVector e = ShortVector.fromArray(LEVELS, products, at)
                    .add(ShortVector.fromArray(LEVELS, products, at + LEVEL_WIDTH))
                    .reinterpretAsInts();
            IntVector f = ShortVector.fromArray(LEVELS, products, next)
                    .add(ShortVector.fromArray(LEVELS, products, next + LEVEL_WIDTH))
                    .reinterpretAsInts();
            e.blend(f, BIT_2)
                    .reinterpretAsShorts()
                    .add(f.blend(e, BIT_2).rearrange(BY_2).reinterpretAsShorts())
                    .reinterpretAsInts()
                    .intoArray(halfFolded, i * STEP);
        }
    }

    private static void finishEarly(int[] halfFolded, int[] sums) {
        for (int part = 0; part < sums.length; part += STEP) {
            IntVector even = IntVector.fromArray(SUMS, halfFolded, 2 * part);
            IntVector odd = IntVector.fromArray(SUMS, halfFolded, 2 * part + STEP);
            even.blend(odd, BIT_1).add(odd.blend(even, BIT_1).rearrange(BY_1)).intoArray(sums, part);
        }
    }

    private static void finishLate(int[] halfFolded, int[] sums) {
        for (int part = 0; part < sums.length; part += STEP) {
            IntVector even = IntVector.fromArray(SUMS, halfFolded, 2 * part);
            IntVector odd = IntVector.fromArray(SUMS, halfFolded, 2 * part + STEP);
            IntVector both = even.blend(odd, BIT_1)
                    .reinterpretAsShorts()
                    .add(odd.blend(even, BIT_1).rearrange(BY_1).reinterpretAsShorts())
                    .reinterpretAsInts();
            both.lanewise(LSHL, 16)
                    .lanewise(ASHR, 16)
                    .add(both.lanewise(ASHR, 16))
                    .intoArray(sums, part);
        }
    }

    private static void addHalves(int[] halfSums, int[] scalePairs, int[] sums) {
        for (int part = 0; part < sums.length; part += STEP) {
            int at = part / HALVES * 2 * HALVES + part % HALVES;
            IntVector scales = IntVector.fromArray(SUMS, scalePairs, part);
            IntVector low = scales.lanewise(LSHL, 24).lanewise(ASHR, 24);
            IntVector high = scales.lanewise(ASHR, 8);
            IntVector.fromArray(SUMS, halfSums, at)
                    .mul(low)
                    .add(IntVector.fromArray(SUMS, halfSums, at + HALVES).mul(high))
                    .intoArray(sums, part);
        }
    }
}
