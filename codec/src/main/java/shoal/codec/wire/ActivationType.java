package shoal.codec.wire;

import shoal.codec.base.MalformedException;

/** How activations are written on the wire, little-endian. */
public enum ActivationType {
    /** 4 bytes a value: exact. */
    F32(0),
    /** IEEE half precision: 2 bytes a value. It overflows beyond 65,504, so stages send {@link #F16_SCALED}. */
    F16(1),
    /** Blocks of 32 values of a row: an F16 scale, then 32 levels of a byte each (GGML's Q8_0). Stages send {@link #Q8_0_OUTLIERS}. */
    Q8_0(2),
    /** Each row has an F32 scale, then its values divided by that scale as {@link #F16}. */
    F16_SCALED(3),
    /** Each row has an F32 scale, its values divided by that scale as {@link #Q8_0}, and then its largest values exactly. */
    Q8_0_OUTLIERS(4);

    /** An outlier is a u32 column and an F32 value. */
    static final int OUTLIER_BYTES = Integer.BYTES + Float.BYTES;

    private static final int VALUES_PER_OUTLIER = 64;
    private static final int MIN_OUTLIERS = 4;

    /** Values that share a scale. */
    public static final int BLOCK = 32;

    private final int number;

    ActivationType(int number) {
        this.number = number;
    }

    public int number() {
        return number;
    }

    /** How many values of a row {@link #Q8_0_OUTLIERS} keeps exactly. */
    static int outliers(int width) {
        return Math.max(MIN_OUTLIERS, width / VALUES_PER_OUTLIER);
    }

    /** @param values of one row; for the types without a row's scale also of several */
    public int sizeBytes(int values) {
        return switch (this) {
            case F32 -> Math.multiplyExact(4, values);
            case F16 -> Math.multiplyExact(2, values);
            case Q8_0 -> Math.multiplyExact(2 + BLOCK, values / BLOCK);
            case F16_SCALED -> Float.BYTES + F16.sizeBytes(values);
            case Q8_0_OUTLIERS -> Float.BYTES + Q8_0.sizeBytes(values) + OUTLIER_BYTES * outliers(values);
        };
    }

    /** Whether rows of so many values can be written so. */
    public boolean fits(int hiddenSize) {
        return (this != Q8_0 && this != Q8_0_OUTLIERS) || hiddenSize % BLOCK == 0;
    }

    public static ActivationType ofNumber(long number) {
        for (ActivationType type : values()) {
            if (type.number == number) {
                return type;
            }
        }
        throw new MalformedException("activation type is " + number + ", allowed 0.." + (values().length - 1));
    }
}
