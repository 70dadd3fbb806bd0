package shoal.bridge.kernel;

import java.util.Locale;

/**
 * The KV caches that a user can name: each {@link CacheType}, and int8. An int8 cache is one of
 * type F16 whose keys and values have a page as their {@link CachePart#ratio}: the positions that share an anchor.
 */
public enum CacheFormat {
    F32(CacheType.F32),
    F16(CacheType.F16),
    Q8_0(CacheType.Q8_0),
    /** See {@link Int8Page}. */
    INT8(CacheType.F16);

    private final CacheType type;

    CacheFormat(CacheType type) {
        this.type = type;
    }

    /** @throws IllegalArgumentException naming those that there are */
    public static CacheFormat of(String name) {
        for (CacheFormat format : values()) {
            if (format.name().equalsIgnoreCase(name)) {
                return format;
            }
        }
        throw new IllegalArgumentException("cache type " + name + " is not known; there are f32, f16, q8_0, int8");
    }

    public static CacheFormat of(CacheType type) {
        return switch (type) {
            case F32 -> F32;
            case F16 -> F16;
            case Q8_0 -> Q8_0;
        };
    }

    public static CacheFormat of(CachePart part, CacheType type) {
        return part.kind() == CachePart.Kind.KEYS_AND_VALUES && part.ratio() == CacheShape.PAGE_POSITIONS
                ? INT8
                : of(type);
    }

    /** Where a shape has no keys and values, int8 is the same as F16. */
    public static CacheFormat of(CacheShape shape) {
        for (int i = 0; i < shape.parts().size(); i++) {
            if (shape.part(i).kind() == CachePart.Kind.KEYS_AND_VALUES) {
                return of(shape.part(i), shape.type());
            }
        }
        return of(shape.type());
    }

    /** Only the CPU's kernels have int8, and only they keep the order of sums. */
    public static boolean allowInt8(Kernels kernels) {
        return kernels.keepsSumOrder();
    }

    public CacheType type() {
        return type;
    }

    /** As in settings, messages and files. */
    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Bytes that one head's key, or its value, takes per position. */
    public long headBytes(int size) {
        return this == INT8 ? Int8Page.headBytes(size) : type.headBytes(size);
    }

    public long blockBytes(CachePart part) {
        return applyTo(part).blockBytes(type);
    }

    /** @throws IllegalArgumentException if its heads do not fit */
    public CachePart applyTo(CachePart part) {
        if (part.kind() != CachePart.Kind.KEYS_AND_VALUES) {
            return part;
        }
        if (this == INT8 && !Int8Page.fits(part.size())) {
            throw new IllegalArgumentException(
                    "a KV cache of type int8 needs heads of whole blocks of " + CacheType.BLOCK + " values, up to "
                            + Int8Page.LARGEST_HEAD + "; this model's have " + part.size() + "; choose f16 or f32");
        }
        return new CachePart(
                part.layer(),
                part.kind(),
                part.heads(),
                part.size(),
                this == INT8 ? CacheShape.PAGE_POSITIONS : 1,
                part.window());
    }

    public CacheShape applyTo(CacheShape shape) {
        return new CacheShape(
                shape.layers(),
                shape.kvHeads(),
                shape.headSize(),
                type,
                shape.parts().stream().map(this::applyTo).toList());
    }
}
