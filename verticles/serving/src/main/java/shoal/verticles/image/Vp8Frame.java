package shoal.verticles.image;

import static shoal.verticles.image.Vp8Plane.DC;
import static shoal.verticles.image.Vp8Plane.HORIZONTAL;
import static shoal.verticles.image.Vp8Plane.TRUE_MOTION;
import static shoal.verticles.image.Vp8Plane.VERTICAL;

import java.nio.ByteBuffer;
import java.util.Arrays;

/** Decodes a lossy WebP, which is one VP8 key frame (RFC 6386). */
final class Vp8Frame {
    /** A macroblock has 16 subblocks of luma, and four of each chroma plane. */
    private static final int SUBBLOCKS = 24;

    /** Where the subblocks along an edge stand in its context: four of luma, two of each chroma plane, and the second-order one. */
    private static final int SECOND_ORDER = 8;

    private final Vp8Header header;
    private final Vp8Plane[] planes;
    private final int[] coefficients = new int[16 * SUBBLOCKS];
    private final int[] secondOrder = new int[16];

    /** What a macroblock leaves to its neighbour along one edge: the subblocks' modes, and 1 for each that had coefficients. */
    private record Context(int[] modes, int[] coded) {
        Context() {
            this(new int[4], new int[SECOND_ORDER + 1]);
        }
    }

    private Vp8Frame(ByteBuffer frame, int columns, int rows) {
        header = new Vp8Header(frame);
        planes = new Vp8Plane[] {
            new Vp8Plane(16 * columns, 16 * rows),
            new Vp8Plane(8 * columns, 8 * rows),
            new Vp8Plane(8 * columns, 8 * rows)
        };
        var above = new Context[columns];
        Arrays.setAll(above, _ -> new Context());
        var filters = new Vp8Plane.Filter[columns * rows];
        for (int row = 0; row < rows; row++) {
            var left = new Context();
            for (int column = 0; column < columns; column++) {
                filters[row * columns + column] = macroblock(column, row, above[column], left);
            }
        }
        for (int i = 0; i < filters.length; i++) { // Prediction needs the samples as they were before.
            for (int plane = 0; filters[i].level() > 0 && plane < (filters[i].simple() ? 1 : 3); plane++) {
                int size = plane == 0 ? 16 : 8;
                planes[plane].filter(i % columns * size, i / columns * size, size, filters[i]);
            }
        }
    }

    /** Opaque ARGB, row by row. @param frame little-endian */
    static int[] decode(ByteBuffer frame, int width, int height) {
        return new Vp8Frame(frame, Math.ceilDiv(width, 16), Math.ceilDiv(height, 16)).argb(width, height);
    }

    private Vp8Plane.Filter macroblock(int column, int row, Context above, Context left) {
        Vp8Bits modes = header.modes;
        int segment = header.nextSegment();
        boolean skipped = header.nextIsSkipped();
        boolean isWhole = modes.flag(145);
        Arrays.fill(coefficients, 0);
        if (skipped) {
            Arrays.fill(above.coded, 0, SECOND_ORDER + (isWhole ? 1 : 0), 0);
            Arrays.fill(left.coded, 0, SECOND_ORDER + (isWhole ? 1 : 0), 0);
        } else {
            readResidue(header.partitions[row % header.partitions.length], header.steps[segment], isWhole, above, left);
        }
        if (isWhole) {
            int mode =
                    modes.flag(156) ? (modes.flag(128) ? TRUE_MOTION : HORIZONTAL) : (modes.flag(163) ? VERTICAL : DC);
            Arrays.fill(above.modes, mode);
            Arrays.fill(left.modes, mode);
            planes[0].predict(16 * column, 16 * row, 16, mode);
        }
        for (int i = 0; i < 16; i++) {
            int x = 16 * column + i % 4 * 4;
            int y = 16 * row + i / 4 * 4;
            if (!isWhole) {
                int mode = subblockMode(9 * (10 * above.modes[i % 4] + left.modes[i / 4]));
                above.modes[i % 4] = mode;
                left.modes[i / 4] = mode;
                planes[0].predictSubblock(x, y, mode);
            }
            planes[0].addResidue(x, y, coefficients, 16 * i);
        }
        int chroma = !modes.flag(142) ? DC : !modes.flag(114) ? VERTICAL : modes.flag(183) ? TRUE_MOTION : HORIZONTAL;
        for (int plane = 1; plane < 3; plane++) {
            planes[plane].predict(8 * column, 8 * row, 8, chroma);
            for (int i = 0; i < 4; i++) {
                planes[plane].addResidue(
                        8 * column + i % 2 * 4, 8 * row + i / 2 * 4, coefficients, 16 * (12 + 4 * plane + i));
            }
        }
        return header.filter(segment, !isWhole, Arrays.stream(coefficients).anyMatch(value -> value != 0));
    }

    private int subblockMode(int context) {
        for (int mode = DC; mode <= VERTICAL; mode++) {
            if (!branches(context + mode)) {
                return mode;
            }
        }
        if (!branches(context + 3)) {
            return !branches(context + 4)
                    ? HORIZONTAL
                    : branches(context + 5) ? Vp8Plane.VERTICAL_RIGHT : Vp8Plane.RIGHT_DOWN;
        }
        int mode = Vp8Plane.LEFT_DOWN;
        while (mode < Vp8Plane.HORIZONTAL_UP && branches(context + mode)) {
            mode++;
        }
        return mode;
    }

    private boolean branches(int node) {
        return header.modes.flag(Vp8Tables.MODE_PROBABILITIES[node]);
    }

    private void readResidue(Vp8Bits in, Vp8Header.Steps steps, boolean isWhole, Context above, Context left) {
        if (isWhole) {
            Arrays.fill(secondOrder, 0);
            int coded = readBlock(
                    in, 1, above.coded[SECOND_ORDER] + left.coded[SECOND_ORDER], steps.second(), secondOrder, 0);
            above.coded[SECOND_ORDER] = coded;
            left.coded[SECOND_ORDER] = coded;
            spreadSecondOrder();
        }
        for (int i = 0; i < SUBBLOCKS; i++) {
            int x = i < 16 ? i % 4 : i / 4 * 2 - 4 + i % 2;
            int y = i < 16 ? i / 4 : i / 2 - 4;
            int kind = i >= 16 ? 2 : isWhole ? 0 : 3;
            int coded = readBlock(
                    in,
                    kind,
                    above.coded[x] + left.coded[y],
                    i < 16 ? steps.luma() : steps.chroma(),
                    coefficients,
                    16 * i);
            above.coded[x] = coded;
            left.coded[y] = coded;
        }
    }

    /** The inverse Walsh-Hadamard transform gives each luma subblock its first coefficient. */
    private void spreadSecondOrder() {
        for (int i = 0; i < 4; i++) {
            inverseHadamard(i, 4);
        }
        for (int i = 0; i < 4; i++) {
            inverseHadamard(4 * i, 1);
        }
        for (int i = 0; i < 16; i++) {
            coefficients[16 * i] = secondOrder[i] + 3 >> 3;
        }
    }

    private void inverseHadamard(int at, int step) {
        int outerSum = secondOrder[at] + secondOrder[at + 3 * step];
        int outerDifference = secondOrder[at] - secondOrder[at + 3 * step];
        int innerSum = secondOrder[at + step] + secondOrder[at + 2 * step];
        int innerDifference = secondOrder[at + step] - secondOrder[at + 2 * step];
        secondOrder[at] = outerSum + innerSum;
        secondOrder[at + step] = outerDifference + innerDifference;
        secondOrder[at + 2 * step] = outerSum - innerSum;
        secondOrder[at + 3 * step] = outerDifference - innerDifference;
    }

    /** Returns 1 if the block has any token, else 0. Kind 0 is luma whose first coefficient is in the second-order block. */
    private int readBlock(Vp8Bits in, int kind, int neighbours, int[] steps, int[] into, int offset) {
        int[] probabilities = header.probabilities;
        int first = kind == 0 ? 1 : 0;
        int context = neighbours;
        for (int i = first; i < 16; i++) {
            int node = 11 * (3 * (8 * kind + Vp8Tables.BANDS[i]) + context);
            boolean mayEnd = i == first || context > 0;
            if (mayEnd && !in.flag(probabilities[node])) {
                return i > first ? 1 : 0;
            }
            int magnitude =
                    !in.flag(probabilities[node + 1]) ? 0 : !in.flag(probabilities[node + 2]) ? 1 : large(in, node);
            if (magnitude > 0) {
                into[offset + Vp8Tables.ZIGZAG[i]] = (in.flag() ? -magnitude : magnitude) * steps[Math.min(i, 1)];
            }
            context = Math.min(magnitude, 2);
        }
        return 1;
    }

    private int large(Vp8Bits in, int node) {
        int[] probabilities = header.probabilities;
        if (!in.flag(probabilities[node + 3])) {
            return in.flag(probabilities[node + 4]) ? 3 + in.bit(probabilities[node + 5]) : 2;
        }
        if (!in.flag(probabilities[node + 6])) {
            return in.flag(probabilities[node + 7]) ? 7 + 2 * in.bit(165) + in.bit(145) : 5 + in.bit(159);
        }
        int high = in.bit(probabilities[node + 8]);
        int category = 2 * high + in.bit(probabilities[node + 9 + high]);
        int extra = 0;
        for (int probability : Vp8Tables.EXTRA_PROBABILITIES[category]) {
            extra = 2 * extra + in.bit(probability);
        }
        return 3 + (8 << category) + extra;
    }

    /** BT.601 in studio range, with six bits of fraction. Browsers interpolate chroma between its four nearest samples. */
    private int[] argb(int width, int height) {
        var argb = new int[width * height];
        for (int y = 0; y < height; y++) {
            int otherY = Math.clamp(y / 2 + y % 2 * 2 - 1, 0, (height - 1) / 2);
            for (int x = 0; x < width; x++) {
                int otherX = Math.clamp(x / 2 + x % 2 * 2 - 1, 0, (width - 1) / 2);
                int luma = planes[0].get(x, y) * 19077 >> 8;
                int blue = between(planes[1], x / 2, y / 2, otherX, otherY);
                int red = between(planes[2], x / 2, y / 2, otherX, otherY);
                argb[y * width + x] = 0xFF << 24
                        | level(luma + (red * 26149 >> 8) - 14234) << 16
                        | level(luma - (blue * 6419 >> 8) - (red * 13320 >> 8) + 8708) << 8
                        | level(luma + (blue * 33050 >> 8) - 17685);
            }
        }
        return argb;
    }

    private static int between(Vp8Plane plane, int x, int y, int otherX, int otherY) {
        return 9 * plane.get(x, y) + 3 * (plane.get(otherX, y) + plane.get(x, otherY)) + plane.get(otherX, otherY) + 8
                >> 4;
    }

    private static int level(int fixed) {
        return Math.clamp(fixed >> 6, 0, 255);
    }
}
