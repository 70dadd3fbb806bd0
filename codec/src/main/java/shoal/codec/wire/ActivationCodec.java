package shoal.codec.wire;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import shoal.codec.base.MalformedException;

/**
 * Converts rows of F32 activations to and from an {@link ActivationType}. Each row is encoded on its own, so its bytes do not depend on
 * the rest of a micro-batch. An instance reuses its scratch arrays and is for one thread.
 */
public final class ActivationCodec {
    private static final int BLOCK = ActivationType.BLOCK;
    private static final int BLOCK_BYTES = Short.BYTES + BLOCK;

    /** A scaled row's largest value has this exponent: the highest at which rounding cannot overflow F16. */
    private static final int TOP_EXPONENT = 14;

    private static final ValueLayout.OfFloat FLOAT =
            ValueLayout.JAVA_FLOAT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);
    private static final ValueLayout.OfInt INT = ValueLayout.JAVA_INT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);
    private static final ValueLayout.OfShort HALF = ValueLayout.JAVA_SHORT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    private final float[] row;
    private final int[] outliers;

    /** @param width values of a row */
    public ActivationCodec(int width) {
        row = new float[width];
        outliers = new int[ActivationType.outliers(width)];
    }

    /** Encodes rows of finite, little-endian F32 values into {@link ActivationType#sizeBytes} bytes each. */
    public void encode(ActivationType type, MemorySegment from, int rows, MemorySegment to) {
        long rowBytes = type.sizeBytes(row.length);
        for (long r = 0; r < rows; r++) {
            MemorySegment.copy(from, FLOAT, r * row.length * Float.BYTES, row, 0, row.length);
            long at = r * rowBytes;
            switch (type) {
                case F32 -> MemorySegment.copy(row, 0, to, FLOAT, at, row.length);
                case F16 -> writeHalves(to, at);
                case Q8_0 -> writeBlocks(to, at);
                case F16_SCALED -> {
                    to.set(FLOAT, at, normalise());
                    writeHalves(to, at + Float.BYTES);
                }
                case Q8_0_OUTLIERS -> {
                    extractOutliers(to, at + outliersOffset());
                    to.set(FLOAT, at, normalise());
                    writeBlocks(to, at + Float.BYTES);
                }
            }
        }
    }

    /** @throws MalformedException if an outlier's column is outside the row, or the sender overflowed an unscaled type */
    public void decode(ActivationType type, MemorySegment from, int rows, MemorySegment to) {
        long rowBytes = type.sizeBytes(row.length);
        for (long r = 0; r < rows; r++) {
            long at = r * rowBytes;
            switch (type) {
                case F32 -> MemorySegment.copy(from, FLOAT, at, row, 0, row.length);
                case F16 -> {
                    readHalves(from, at, 1);
                    requireNoOverflow(type);
                }
                case Q8_0 -> {
                    readBlocks(from, at, 1);
                    requireNoOverflow(type);
                }
                case F16_SCALED -> readHalves(from, at + Float.BYTES, from.get(FLOAT, at));
                case Q8_0_OUTLIERS -> {
                    readBlocks(from, at + Float.BYTES, from.get(FLOAT, at));
                    restoreOutliers(from, at + outliersOffset());
                }
            }
            MemorySegment.copy(row, 0, to, FLOAT, r * row.length * Float.BYTES, row.length);
        }
    }

    /** Divides the row by a power of two, which is exact, so that it fits F16. Returns that power. */
    private float normalise() {
        int exponent = Math.max(Float.MIN_EXPONENT, Math.getExponent(largest(0, row.length)) - TOP_EXPONENT);
        float inverse = Math.scalb(1f, -exponent);
        for (int i = 0; i < row.length; i++) {
            row[i] *= inverse;
        }
        return Math.scalb(1f, exponent);
    }

    private float largest(int from, int count) {
        float largest = 0;
        for (int i = from; i < from + count; i++) {
            largest = Math.max(largest, Math.abs(row[i]));
        }
        return largest;
    }

    private void writeHalves(MemorySegment to, long at) {
        for (int i = 0; i < row.length; i++) {
            to.set(HALF, at + (long) Short.BYTES * i, Float.floatToFloat16(row[i]));
        }
    }

    private void readHalves(MemorySegment from, long at, float rowScale) {
        for (int i = 0; i < row.length; i++) {
            row[i] = rowScale * Float.float16ToFloat(from.get(HALF, at + (long) Short.BYTES * i));
        }
    }

    /** As in GGML, levels are computed with the scale before it is rounded to F16. */
    private void writeBlocks(MemorySegment to, long start) {
        for (int first = 0; first < row.length; first += BLOCK) {
            long at = start + (long) first / BLOCK * BLOCK_BYTES;
            float scale = largest(first, BLOCK) / 127;
            float inverse = scale == 0 ? 0 : 1 / scale;
            to.set(HALF, at, Float.floatToFloat16(scale));
            for (int i = 0; i < BLOCK; i++) {
                to.set(ValueLayout.JAVA_BYTE, at + Short.BYTES + i, (byte) Math.rint(row[first + i] * inverse));
            }
        }
    }

    private void readBlocks(MemorySegment from, long start, float rowScale) {
        for (int first = 0; first < row.length; first += BLOCK) {
            long at = start + (long) first / BLOCK * BLOCK_BYTES;
            float scale = rowScale * Float.float16ToFloat(from.get(HALF, at));
            for (int i = 0; i < BLOCK; i++) {
                row[first + i] = scale * from.get(ValueLayout.JAVA_BYTE, at + Short.BYTES + i);
            }
        }
    }

    private long outliersOffset() {
        return (long) Float.BYTES + ActivationType.Q8_0.sizeBytes(row.length);
    }

    /** Writes the largest values exactly and zeroes them in the row. Left in a block, each would round its 31 neighbours to zero. */
    private void extractOutliers(MemorySegment to, long start) {
        findOutliers();
        for (int i = 0; i < outliers.length; i++) {
            long at = start + (long) i * ActivationType.OUTLIER_BYTES;
            to.set(INT, at, outliers[i]);
            to.set(FLOAT, at + Integer.BYTES, row[outliers[i]]);
            row[outliers[i]] = 0;
        }
    }

    /** Keeps the columns of the largest magnitudes sorted by insertion; the lower column wins a tie. */
    private void findOutliers() {
        int last = outliers.length - 1;
        for (int column = 0; column < row.length; column++) {
            float magnitude = Math.abs(row[column]);
            if (column > last && magnitude <= Math.abs(row[outliers[last]])) {
                continue;
            }
            int place = Math.min(column, last);
            while (place > 0 && magnitude > Math.abs(row[outliers[place - 1]])) {
                outliers[place] = outliers[place - 1];
                place--;
            }
            outliers[place] = column;
        }
    }

    private void restoreOutliers(MemorySegment from, long start) {
        for (int i = 0; i < outliers.length; i++) {
            long at = start + (long) i * ActivationType.OUTLIER_BYTES;
            int column = from.get(INT, at);
            if (column < 0 || column >= row.length) {
                throw new MalformedException("an outlier's column is " + Integer.toUnsignedString(column)
                        + ", allowed 0.." + (row.length - 1));
            }
            row[column] = from.get(FLOAT, at + Integer.BYTES);
        }
    }

    /** A stage sends only finite results, so an infinity arose when they were narrowed. */
    private void requireNoOverflow(ActivationType type) {
        for (float value : row) {
            if (Float.isInfinite(value)) {
                throw new MalformedException("the model's activations are too large for " + type
                        + " between stages; set coordinator.activations=f32, or update the coordinator");
            }
        }
    }
}
