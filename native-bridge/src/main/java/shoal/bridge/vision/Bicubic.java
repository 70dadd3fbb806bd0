package shoal.bridge.vision;

import java.util.stream.IntStream;

/** Cubic convolution (Keys 1981, a = -0.5) along one axis, widened when it shrinks, in 22-bit fixed point. */
final class Bicubic {
    private static final int BITS = 22;

    private Bicubic() {}

    private record Taps(int first, int[] weights) {}

    /** Resamples an array of shape (outer, from, inner) to (outer, to, inner). */
    static byte[] resample(byte[] in, int outer, int from, int to, int inner) {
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

    private static Taps taps(int index, int from, int to) {
        double scale = (double) from / to;
        double stretch = Math.max(scale, 1);
        double centre = (index + 0.5) * scale;
        int first = Math.max(0, (int) (centre - 2 * stretch + 0.5));
        var exact = new double[Math.min(from, (int) (centre + 2 * stretch + 0.5)) - first];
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

    private static double kernel(double x) {
        return x < 1 ? (1.5 * x - 2.5) * x * x + 1 : x < 2 ? -0.5 * (((x - 5) * x + 8) * x - 4) : 0;
    }
}
