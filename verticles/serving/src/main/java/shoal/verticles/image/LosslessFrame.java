package shoal.verticles.image;

import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Comparator;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;
import shoal.verticles.image.LosslessBits.Code;

/** Decodes a lossless WebP, or the alpha of a lossy one (RFC 9649, section 3). Pixels are ARGB, row by row. */
final class LosslessFrame {
    /** The format allows 65,536, which a small file could make take hundreds of megabytes. libwebp writes at most 2,600. */
    private static final int MAX_GROUPS = 4096;

    private static final int LITERALS = 256;
    private static final int LENGTHS = 24;

    /** The 120 pixels that have short distance codes, as steps to the left and up, the nearest first. */
    private static final int[][] NEIGHBOURS = IntStream.range(8, 128)
            .mapToObj(i -> new int[] {i % 16 - 7, i / 16})
            .sorted(Comparator.<int[]>comparingInt(step -> step[0] * step[0] + step[1] * step[1])
                    .thenComparingInt(step -> -step[1])
                    .thenComparingInt(step -> -step[0]))
            .toArray(int[][]::new);

    private final LosslessBits in;

    /** An image with one pixel for each square of the image. */
    private record Blocks(int bits, int columns, int[] pixels) {
        int at(int x, int y) {
            return pixels[(y >> bits) * columns + (x >> bits)];
        }
    }

    private record Group(Code green, Code red, Code blue, Code alpha, Code distance) {}

    private LosslessFrame(ByteBuffer stream) {
        in = new LosslessBits(stream);
    }

    /** @param stream what follows the signature and size */
    static int[] decode(ByteBuffer stream, int width, int height) {
        return new LosslessFrame(stream).transformed(width, height);
    }

    private int[] transformed(int fullWidth, int height) {
        var inverses = new ArrayDeque<UnaryOperator<int[]>>();
        int codedWidth = fullWidth;
        for (int seen = 0; in.flag(); ) {
            int kind = in.number(2);
            if ((seen & 1 << kind) != 0) {
                throw new MalformedException("a transform is there twice");
            }
            seen |= 1 << kind;
            int width = codedWidth;
            switch (kind) {
                case 0, 1 -> {
                    Blocks blocks = blocks(width, height);
                    inverses.push(pixels ->
                            kind == 0 ? addPredictions(pixels, width, blocks) : uncorrelate(pixels, width, blocks));
                }
                case 2 -> inverses.push(LosslessFrame::addGreen);
                default -> {
                    int[] palette = image(1 + in.number(8), 1, false);
                    for (int i = 1; i < palette.length; i++) {
                        palette[i] = sum(palette[i - 1], palette[i]);
                    }
                    int bits = palette.length <= 2 ? 1 : palette.length <= 4 ? 2 : palette.length <= 16 ? 4 : 8;
                    codedWidth = Math.ceilDiv(width, 8 / bits);
                    // An index beyond the palette means transparent black.
                    inverses.push(pixels -> lookUp(pixels, width, height, bits, Arrays.copyOf(palette, 256)));
                }
            }
        }
        int[] pixels = image(codedWidth, height, true);
        for (UnaryOperator<int[]> inverse : inverses) {
            pixels = inverse.apply(pixels);
        }
        return pixels;
    }

    private Blocks blocks(int width, int height) {
        int bits = 2 + in.number(3);
        int columns = Math.ceilDiv(width, 1 << bits);
        return new Blocks(bits, columns, image(columns, Math.ceilDiv(height, 1 << bits), false));
    }

    private int[] image(int width, int height, boolean isMain) {
        int cacheBits = in.flag() ? Bounds.requireRange("bits of the colour cache", in.number(4), 1, 11) : 0;
        var cache = new int[cacheBits == 0 ? 0 : 1 << cacheBits];
        Blocks choice = isMain && in.flag() ? blocks(width, height) : new Blocks(30, 1, new int[1]);
        int last = Arrays.stream(choice.pixels)
                .map(pixel -> pixel >> 8 & 0xFFFF)
                .max()
                .orElseThrow();
        var groups = new Group[Bounds.requireRange("groups of codes", last + 1, 1, MAX_GROUPS)];
        Arrays.setAll(
                groups,
                _ -> new Group(
                        in.code(LITERALS + LENGTHS + cache.length),
                        in.code(256),
                        in.code(256),
                        in.code(256),
                        in.code(40)));
        var pixels = new int[width * height];
        for (int at = 0, cached = 0; at < pixels.length; ) {
            Group group = groups[choice.at(at % width, at / width) >> 8 & 0xFFFF];
            int symbol = in.symbol(group.green);
            if (symbol < LITERALS) {
                pixels[at++] =
                        symbol << 8 | in.symbol(group.red) << 16 | in.symbol(group.blue) | in.symbol(group.alpha) << 24;
            } else if (symbol < LITERALS + LENGTHS) {
                int end = at + withExtraBits(symbol - LITERALS);
                for (int distance = distance(withExtraBits(in.symbol(group.distance)), width); at < end; at++) {
                    pixels[at] = pixels[at - distance];
                }
            } else {
                pixels[at++] = cache[symbol - LITERALS - LENGTHS];
            }
            for (; cacheBits > 0 && cached < at; cached++) {
                cache[pixels[cached] * 0x1E35A7BD >>> 32 - cacheBits] = pixels[cached];
            }
        }
        return pixels;
    }

    private int withExtraBits(int prefix) {
        int bits = prefix - 2 >> 1;
        return 1 + (prefix < 4 ? prefix : (2 + prefix % 2 << bits) + in.number(bits));
    }

    private static int distance(int code, int width) {
        return code > NEIGHBOURS.length
                ? code - NEIGHBOURS.length
                : Math.max(1, NEIGHBOURS[code - 1][0] + NEIGHBOURS[code - 1][1] * width);
    }

    private static int[] lookUp(int[] packed, int width, int height, int bits, int[] palette) {
        int[] pixels = bits == 8 ? packed : new int[width * height];
        int each = 8 / bits;
        for (int y = 0; y < height; y++) {
            for (int x = 0, row = y * Math.ceilDiv(width, each); x < width; x++) {
                pixels[y * width + x] = palette[packed[row + x / each] >> 8 + x % each * bits & (1 << bits) - 1];
            }
        }
        return pixels;
    }

    private static int[] addGreen(int[] pixels) {
        Arrays.setAll(pixels, at -> sum(pixels[at], (pixels[at] >> 8 & 0xFF) * 0x10001));
        return pixels;
    }

    private static int[] uncorrelate(int[] pixels, int width, Blocks factors) {
        for (int at = 0; at < pixels.length; at++) {
            int factor = factors.at(at % width, at / width);
            byte green = (byte) (pixels[at] >> 8);
            byte red = (byte) ((pixels[at] >> 16) + ((byte) factor * green >> 5));
            int blue = pixels[at] + ((byte) (factor >> 8) * green >> 5) + ((byte) (factor >> 16) * red >> 5);
            pixels[at] = pixels[at] & 0xFF00FF00 | (red & 0xFF) << 16 | blue & 0xFF;
        }
        return pixels;
    }

    private static int[] addPredictions(int[] pixels, int width, Blocks modes) {
        for (int at = 0; at < pixels.length; at++) {
            int mode = at == 0 ? 0 : at < width ? 1 : at % width == 0 ? 2 : modes.at(at % width, at / width) >> 8 & 15;
            pixels[at] = sum(pixels[at], predicted(mode, pixels, at - 1, at - width));
        }
        return pixels;
    }

    private static int predicted(int mode, int[] pixels, int left, int top) {
        return switch (mode) {
            case 1 -> pixels[left];
            case 2 -> pixels[top];
            case 3 -> pixels[top + 1];
            case 4 -> pixels[top - 1];
            case 5 -> mean(mean(pixels[left], pixels[top + 1]), pixels[top]);
            case 6 -> mean(pixels[left], pixels[top - 1]);
            case 7 -> mean(pixels[left], pixels[top]);
            case 8 -> mean(pixels[top - 1], pixels[top]);
            case 9 -> mean(pixels[top], pixels[top + 1]);
            case 10 -> mean(mean(pixels[left], pixels[top - 1]), mean(pixels[top], pixels[top + 1]));
            case 11 ->
                apart(pixels[top], pixels[top - 1]) < apart(pixels[left], pixels[top - 1]) ? pixels[left] : pixels[top];
            case 12 -> continued(pixels[left], pixels[top], pixels[top - 1], 1);
            case 13 -> continued(mean(pixels[left], pixels[top]), mean(pixels[left], pixels[top]), pixels[top - 1], 2);
            default -> 0xFF000000;
        };
    }

    /** In each channel: base + (to - from) / divisor. */
    private static int continued(int base, int to, int from, int divisor) {
        int pixel = 0;
        for (int shift = 0; shift < Integer.SIZE; shift += 8) {
            pixel |= Math.clamp(
                            (base >> shift & 0xFF) + ((to >> shift & 0xFF) - (from >> shift & 0xFF)) / divisor, 0, 255)
                    << shift;
        }
        return pixel;
    }

    private static int apart(int one, int other) {
        int sum = 0;
        for (int shift = 0; shift < Integer.SIZE; shift += 8) {
            sum += Math.abs((one >> shift & 0xFF) - (other >> shift & 0xFF));
        }
        return sum;
    }

    private static int mean(int one, int other) {
        return (((one ^ other) & 0xFEFEFEFE) >>> 1) + (one & other);
    }

    private static int sum(int one, int other) {
        return (one & 0xFF00FF00) + (other & 0xFF00FF00) & 0xFF00FF00
                | (one & 0xFF00FF) + (other & 0xFF00FF) & 0xFF00FF;
    }
}
