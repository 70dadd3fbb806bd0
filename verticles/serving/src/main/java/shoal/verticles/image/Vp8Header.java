package shoal.verticles.image;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.stream.IntStream;

/** What a VP8 key frame says before its macroblocks (RFC 6386, section 9). */
final class Vp8Header {
    private static final int FIXED_BYTES = 10;
    private static final int SEGMENTS = 4;

    /** The first partition, which goes on with the macroblocks' modes. */
    final Vp8Bits modes;

    /** Rows of macroblocks take their coefficients from these in turn. */
    final Vp8Bits[] partitions;

    final int[] probabilities = Vp8Tables.TOKEN_PROBABILITIES.clone();
    final Steps[] steps = new Steps[SEGMENTS];

    private final int[] segmentProbabilities = {255, 255, 255};
    private final int[] segmentQuantisers = new int[SEGMENTS];
    private final int[] segmentLevels = new int[SEGMENTS];
    private boolean mapsSegments;
    private boolean segmentsAreAbsolute;
    private final boolean simple;
    private final int level;
    private final int sharpness;
    private int frameDelta;
    private int subblockDelta;
    private final int skipProbability;

    /** The quantiser's steps of one segment. Each pair has the first coefficient's, then that of all others. */
    record Steps(int[] luma, int[] second, int[] chroma) {}

    /** @param frame little-endian */
    Vp8Header(ByteBuffer frame) {
        int size = (frame.getInt(0) & 0xFFFFFF) >> 5;
        modes = new Vp8Bits(frame.slice(FIXED_BYTES, size));
        modes.number(2); // There is one colour space, and clamping never harms.
        if (modes.flag()) {
            readSegments();
        }
        simple = modes.flag();
        level = modes.number(6);
        sharpness = modes.number(3);
        boolean usesDeltas = modes.flag();
        if (usesDeltas && modes.flag()) {
            int[] deltas =
                    IntStream.range(0, 8).map(_ -> modes.optionalSigned(6)).toArray();
            frameDelta = deltas[0];
            subblockDelta = deltas[4];
        }
        partitions = new Vp8Bits[1 << modes.number(2)];
        int at = FIXED_BYTES + size + 3 * (partitions.length - 1);
        for (int i = 0; i < partitions.length; i++) {
            int length = i == partitions.length - 1
                    ? frame.limit() - at
                    : WebpFile.triple(frame, FIXED_BYTES + size + 3 * i);
            partitions[i] = new Vp8Bits(frame.slice(at, length));
            at += length;
        }
        readQuantisers();
        modes.flag(); // It matters to later frames only.
        for (int i = 0; i < probabilities.length; i++) {
            if (modes.flag(Vp8Tables.UPDATE_PROBABILITIES[i])) {
                probabilities[i] = modes.number(8);
            }
        }
        skipProbability = modes.flag() ? modes.number(8) : -1;
    }

    private void readSegments() {
        mapsSegments = modes.flag();
        if (modes.flag()) {
            segmentsAreAbsolute = modes.flag();
            Arrays.setAll(segmentQuantisers, _ -> modes.optionalSigned(7));
            Arrays.setAll(segmentLevels, _ -> modes.optionalSigned(6));
        }
        if (mapsSegments) {
            Arrays.setAll(segmentProbabilities, _ -> modes.flag() ? modes.number(8) : 255);
        }
    }

    private void readQuantisers() {
        int base = modes.number(7);
        int[] deltas = IntStream.range(0, 5).map(_ -> modes.optionalSigned(4)).toArray();
        for (int segment = 0; segment < SEGMENTS; segment++) {
            int index = segmentQuantisers[segment] + (segmentsAreAbsolute ? 0 : base);
            steps[segment] = new Steps(
                    new int[] {dc(index + deltas[0]), ac(index)},
                    new int[] {2 * dc(index + deltas[1]), Math.max(8, ac(index + deltas[2]) * 155 / 100)},
                    new int[] {Math.min(132, dc(index + deltas[3])), ac(index + deltas[4])});
        }
    }

    private static int dc(int index) {
        return Vp8Tables.DC_STEPS[Math.clamp(index, 0, 127)];
    }

    private static int ac(int index) {
        return Vp8Tables.AC_STEPS[Math.clamp(index, 0, 127)];
    }

    int nextSegment() {
        if (!mapsSegments) {
            return 0;
        }
        return modes.flag(segmentProbabilities[0])
                ? 2 + modes.bit(segmentProbabilities[2])
                : modes.bit(segmentProbabilities[1]);
    }

    /** Whether the next macroblock has no coefficients. */
    boolean nextIsSkipped() {
        return skipProbability >= 0 && modes.flag(skipProbability);
    }

    Vp8Plane.Filter filter(int segment, boolean hasSubblockModes, boolean hasResidue) {
        int own = segmentLevels[segment]
                + (segmentsAreAbsolute ? 0 : level)
                + frameDelta
                + (hasSubblockModes ? subblockDelta : 0);
        return new Vp8Plane.Filter(
                simple, level == 0 ? 0 : Math.clamp(own, 0, 63), sharpness, hasSubblockModes || hasResidue);
    }
}
