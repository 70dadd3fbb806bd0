package shoal.engine.vision;

import java.util.stream.IntStream;

/** Resamples along one axis as Pillow does: the filter is widened when it shrinks, and sums are in 22-bit fixed point. */
enum Resampling {
    /** Cubic convolution (Keys 1981, a = -0.5). */
    BICUBIC(2),
    /** Three lobes of a windowed sinc. */
    LANCZOS(3);

    private static final int BITS = 22;

    private final int support;

    Resampling(int support) {
        this.support = support;
    }

    Pixels resize(Pixels picture, int width, int height) {
        byte[] narrowed = resample(picture.rgb(), picture.height(), picture.width(), width, Pixels.CHANNELS);
        return new Pixels(width, height, resample(narrowed, 1, picture.height(), height, width * Pixels.CHANNELS));
    }

    private record Taps(int first, int[] weights) {}

    /** Resamples an array of shape (outer, from, inner) to (outer, to, inner). */
    private byte[] resample(byte[] in, int outer, int from, int to, int inner) {
        if (from == to) {
            return in;
        }
        Taps[] all = IntStream.range(0, to).mapToObj(i -> taps(i, from, to)).toArray(Taps[]::new);
        var out = new byte[outer * to * inner];
        int written = 0;
        for (int line = 0; line < outer; line++) {
            for (Taps taps : all) {
                int start = (line * from + taps.first) * inner;
                for (int c = 0; c < inner; c++) {
                    int sum = 1 << (BITS - 1);
                    for (int k = 0; k < taps.weights.length; k++) {
                        sum += taps.weights[k] * (in[start + k * inner + c] & 0xFF);
                    }
                    out[written++] = (byte) Math.clamp(sum >> BITS, 0, 255);
                }
            }
        }
        return out;
    }

    private Taps taps(int index, int from, int to) {
        double scale = (double) from / to;
        double stretch = Math.max(scale, 1);
        double centre = (index + 0.5) * scale;
        int first = Math.max(0, (int) (centre - support * stretch + 0.5));
        var exact = new double[Math.min(from, (int) (centre + support * stretch + 0.5)) - first];
        double sum = 0;
        for (int k = 0; k < exact.length; k++) {
            exact[k] = kernel(Math.abs((first + k - centre + 0.5) * (1 / stretch)));
            sum += exact[k];
        }
        var weights = new int[exact.length];
        for (int k = 0; k < exact.length; k++) {
            weights[k] = (int) (exact[k] / sum * (1 << BITS) + Math.copySign(0.5, exact[k]));
        }
        return new Taps(first, weights);
    }

    private static double sinc(double x) {
        return x == 0 ? 1 : StrictMath.sin(x * Math.PI) / (x * Math.PI);
    }

    private double kernel(double x) {
        if (this == LANCZOS) {
            return x < support ? sinc(x) * sinc(x / support) : 0;
        }
        return x < 1 ? (1.5 * x - 2.5) * x * x + 1 : x < 2 ? -0.5 * (((x - 5) * x + 8) * x - 4) : 0;
    }
}
