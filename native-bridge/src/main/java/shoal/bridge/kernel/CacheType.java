package shoal.bridge.kernel;

import java.util.Locale;
import java.util.stream.Stream;

/** How keys and values are kept. Attention reads all but {@link #INT8} back as F32, and computes in F32. A type's place is its number in files. */
public enum CacheType {
    F32,
    /** Rounded to the nearest half. */
    F16,
    /** Per 32 values of a head an F16 scale, max|x| / 127, and levels rounded as {@link Kernels} says of activations. */
    Q8_0,
    /** See {@link Int8Page}. Rows that are no keys and values are kept as {@link #F16}. */
    INT8;

    /** Values of a head that share a scale. */
    public static final int BLOCK = 32;

    /** @throws IllegalArgumentException naming those that there are */
    public static CacheType of(String name) {
        return Stream.of(values())
                .filter(type -> type.name().equalsIgnoreCase(name))
                .findFirst()
                .orElseThrow(() -> new IllegalArgumentException(
                        "cache type " + name + " is not known; there are f32, f16, q8_0, int8"));
    }

    /** Only the CPU's kernels have int8, and only they keep the order of sums. */
    public static boolean allowInt8(Kernels kernels) {
        return kernels.keepsSumOrder();
    }

    /** As in settings, messages and files. */
    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Bytes that one head's key, or its value, takes per position. */
    public long headBytes(int headSize) {
        return switch (this) {
            case F32 -> (long) Float.BYTES * headSize;
            case F16 -> (long) Short.BYTES * headSize;
            case Q8_0 -> (long) headSize / BLOCK * (Short.BYTES + BLOCK);
            case INT8 -> Int8Page.headBytes(headSize);
        };
    }

    /** Says, with the remedy, that keys or values did not fit this type. */
    public String overflowMessage() {
        return "keys or values are too large for a KV cache of " + label()
                + "; pass --cache-type f32, or set compute.cache=f32 on the nodes";
    }
}
