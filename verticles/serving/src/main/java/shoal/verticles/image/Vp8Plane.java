package shoal.verticles.image;

import java.util.Arrays;

/** One plane of a VP8 frame, with its prediction (RFC 6386, section 12), inverse DCT (14) and loop filter (15). */
final class Vp8Plane {
    static final int DC = 0;
    static final int TRUE_MOTION = 1;
    static final int VERTICAL = 2;
    static final int HORIZONTAL = 3;
    static final int RIGHT_DOWN = 4;
    static final int VERTICAL_RIGHT = 5;
    static final int LEFT_DOWN = 6;
    static final int VERTICAL_LEFT = 7;
    static final int HORIZONTAL_DOWN = 8;
    static final int HORIZONTAL_UP = 9;

    private final int width;
    private final int stride;

    /** With the row above the frame and the column to its left that prediction assumes. */
    private final byte[] samples;

    /** Around a subblock: its left column from the bottom, the corner, and eight samples above; both ends are there twice. */
    private final int[] edge = new int[15];

    private final int[] columns = new int[16];

    /** How a macroblock's edges are smoothed. @param inner whether those of its subblocks are too */
    record Filter(boolean simple, int level, int sharpness, boolean inner) {
        int interiorLimit() {
            return Math.max(1, sharpness == 0 ? level : Math.min(level >> (sharpness > 4 ? 2 : 1), 9 - sharpness));
        }

        int varianceLimit() {
            return level >= 40 ? 2 : level >= 15 ? 1 : 0;
        }
    }

    Vp8Plane(int width, int height) {
        this.width = width;
        stride = width + 1;
        samples = new byte[stride * (height + 1)];
        Arrays.fill(samples, (byte) 129);
        Arrays.fill(samples, 0, stride, (byte) 127);
    }

    int get(int x, int y) {
        return sample(index(x, y));
    }

    private int index(int x, int y) {
        return (y + 1) * stride + x + 1;
    }

    private int sample(int at) {
        return samples[at] & 0xFF;
    }

    private void put(int at, int value) {
        samples[at] = (byte) Math.clamp(value, 0, 255);
    }

    /** Predicts a whole macroblock of so many samples a side. */
    void predict(int left, int top, int size, int mode) {
        int sum = 0;
        for (int i = 0; i < size; i++) {
            sum += (top > 0 ? get(left + i, top - 1) : 0) + (left > 0 ? get(left - 1, top + i) : 0);
        }
        int count = (top > 0 ? size : 0) + (left > 0 ? size : 0);
        int mean = count == 0 ? 128 : (sum + count / 2) / count;
        for (int y = top; y < top + size; y++) {
            for (int x = left; x < left + size; x++) {
                put(
                        index(x, y),
                        switch (mode) {
                            case DC -> mean;
                            case VERTICAL -> get(x, top - 1);
                            case HORIZONTAL -> get(left - 1, y);
                            default -> get(x, top - 1) + get(left - 1, y) - get(left - 1, top - 1);
                        });
            }
        }
    }

    void predictSubblock(int left, int top, int mode) {
        // What lies to the right of a macroblock is not decoded yet, so all its rows look at the row above it.
        int rightRow = (left % 16 == 12 ? top & ~15 : top) - 1;
        int sum = 4;
        for (int i = 0; i < 4; i++) {
            edge[4 - i] = get(left - 1, top + i);
            edge[6 + i] = get(left + i, top - 1);
            edge[10 + i] = get(Math.min(left + 4 + i, width - 1), rightRow);
            sum += edge[4 - i] + edge[6 + i];
        }
        edge[0] = edge[1];
        edge[5] = get(left - 1, top - 1);
        edge[14] = edge[13];
        for (int y = 0; y < 4; y++) {
            for (int x = 0; x < 4; x++) {
                put(index(left + x, top + y), mode == DC ? sum >> 3 : predicted(mode, x, y));
            }
        }
    }

    private int predicted(int mode, int x, int y) {
        return switch (mode) {
            case TRUE_MOTION -> edge[6 + x] + edge[4 - y] - edge[5];
            case VERTICAL -> around(6 + x);
            case HORIZONTAL -> around(4 - y);
            case RIGHT_DOWN -> around(5 + x - y);
            case LEFT_DOWN -> around(7 + x + y);
            case VERTICAL_RIGHT ->
                x == 0 && y >= 2 ? around(6 - y) : y % 2 == 0 ? after(5 + x - y / 2) : around(5 + x - y / 2);
            case VERTICAL_LEFT ->
                x == 3 && y >= 2 ? around(9 + y) : y % 2 == 0 ? after(6 + x + y / 2) : around(7 + x + y / 2);
            case HORIZONTAL_DOWN ->
                y == 0 && x >= 2 ? around(4 + x) : x % 2 == 0 ? after(4 - y + x / 2) : around(5 - y + x / 2);
            default -> y + x / 2 >= 3 ? edge[1] : x % 2 == 0 ? after(3 - y - x / 2) : around(3 - y - x / 2);
        };
    }

    private int around(int at) {
        return edge[at - 1] + 2 * edge[at] + edge[at + 1] + 2 >> 2;
    }

    private int after(int at) {
        return edge[at] + edge[at + 1] + 1 >> 1;
    }

    /** Adds the inverse DCT of 16 coefficients to a subblock. */
    void addResidue(int left, int top, int[] coefficients, int first) {
        for (int x = 0; x < 4; x++) {
            inverseDct(coefficients, first + x, 4, columns, x, 0);
        }
        for (int y = 0; y < 4; y++) {
            inverseDct(columns, 4 * y, 1, columns, 4 * y, 4);
            for (int x = 0, at = index(left, top + y); x < 4; x++) {
                put(at + x, sample(at + x) + (columns[4 * y + x] >> 3));
            }
        }
    }

    private static void inverseDct(int[] in, int from, int step, int[] out, int to, int rounding) {
        int even = in[from] + rounding + in[from + 2 * step];
        int odd = in[from] + rounding - in[from + 2 * step];
        int second = in[from + step];
        int fourth = in[from + 3 * step];
        int inner = (second * 35468 >> 16) - fourth - (fourth * 20091 >> 16);
        int outer = second + (second * 20091 >> 16) + (fourth * 35468 >> 16);
        out[to] = even + outer;
        out[to + step] = odd + inner;
        out[to + 2 * step] = odd - inner;
        out[to + 3 * step] = even - outer;
    }

    /** Smooths one macroblock: first its upright edges, then the level ones. */
    void filter(int left, int top, int size, Filter filter) {
        for (int x = left == 0 ? 4 : 0; x < (filter.inner ? size : 1); x += 4) {
            filterEdge(index(left + x, top), 1, stride, size, x == 0, filter);
        }
        for (int y = top == 0 ? 4 : 0; y < (filter.inner ? size : 1); y += 4) {
            filterEdge(index(left, top + y), stride, 1, size, y == 0, filter);
        }
    }

    private void filterEdge(int first, int across, int along, int size, boolean isOuter, Filter filter) {
        int interior = filter.interiorLimit();
        int limit = 2 * (2 * filter.level + interior + (isOuter ? 4 : 0)) + 1;
        for (int at = first; at < first + size * along; at += along) {
            int near = sample(at) - sample(at - across);
            int far = sample(at - 2 * across) - sample(at + across);
            if (4 * Math.abs(near) + Math.abs(far) > limit || !filter.simple && steepest(at, across, 3) > interior) {
                continue;
            }
            int both = 3 * near + Math.clamp(far, -128, 127);
            if (filter.simple || steepest(at, across, 1) > filter.varianceLimit()) {
                levelNearest(at, across, both);
            } else if (isOuter) {
                for (int i = 0; i < 3; i++) {
                    level(at, across, i, (27 - 9 * i) * Math.clamp(both, -128, 127) + 63 >> 7);
                }
            } else {
                level(at, across, 1, levelNearest(at, across, 3 * near) + 1 >> 1);
            }
        }
    }

    /** The largest of so many steps on each side of an edge. */
    private int steepest(int at, int across, int steps) {
        int most = 0;
        for (int i = 0; i < steps; i++) {
            most = Math.max(most, Math.abs(sample(at + i * across) - sample(at + (i + 1) * across)));
            most = Math.max(most, Math.abs(sample(at - (i + 1) * across) - sample(at - (i + 2) * across)));
        }
        return most;
    }

    private int levelNearest(int at, int across, int difference) {
        int less = Math.clamp(difference + 4 >> 3, -16, 15);
        put(at - across, sample(at - across) + Math.clamp(difference + 3 >> 3, -16, 15));
        put(at, sample(at) - less);
        return less;
    }

    private void level(int at, int across, int distance, int by) {
        put(at - (distance + 1) * across, sample(at - (distance + 1) * across) + by);
        put(at + distance * across, sample(at + distance * across) - by);
    }
}
