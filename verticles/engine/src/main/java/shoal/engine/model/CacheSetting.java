package shoal.engine.model;

import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Int8Page;

/**
 * What {@code compute.cache} or {@code --cache-type} says.
 *
 * @param named null for auto, which is int8 or F16 (docs/adr/0075)
 */
public record CacheSetting(@Nullable CacheType named) {
    public static final String DEFAULT = "auto";
    public static final CacheSetting AUTO = new CacheSetting(null);

    /** Beside the rounding of these weights, that of an int8 cache would be the larger error. The last one is a file that does not say. */
    private static final List<String> UNQUANTISED = List.of("F32", "F16", "BF16", "type -1");

    /** @throws IllegalArgumentException naming those that there are */
    public static CacheSetting of(String name) {
        try {
            return name.equalsIgnoreCase(DEFAULT) ? AUTO : new CacheSetting(CacheType.of(name));
        } catch (IllegalArgumentException unknown) {
            throw new IllegalArgumentException(unknown.getMessage() + ", " + DEFAULT, unknown);
        }
    }

    /**
     * Whether auto means int8 for a model that generates text, where nothing else speaks against it. Only metadata counts, so that all
     * shards of a model agree.
     *
     * @param weights as {@link shoal.codec.gguf.LayerWeights#kind}
     */
    public static boolean prefersInt8(String weights, ModelLayout layout) {
        return !UNQUANTISED.contains(weights.replaceFirst("/.*", "")) && fitsInt8(layout);
    }

    private static boolean fitsInt8(ModelLayout layout) {
        List<CachePart> parts = keysAndValues(layout);
        return !parts.isEmpty() && parts.stream().allMatch(part -> Int8Page.fits(part.size()));
    }

    private static List<CachePart> keysAndValues(ModelLayout layout) {
        return layout.kept().stream()
                .map(ModelLayout.Kept::part)
                .filter(part -> part.kind() == CachePart.Kind.KEYS_AND_VALUES)
                .toList();
    }

    /** @param int8 whether auto is to mean int8, if the model's heads fit */
    public CacheType format(ModelLayout layout, boolean int8) {
        if (named == null) {
            return int8 && fitsInt8(layout) ? CacheType.INT8 : CacheType.F16;
        }
        // Latent attention keeps its rows in F16, so its prefixes must have that name.
        return named == CacheType.INT8 && keysAndValues(layout).isEmpty() ? CacheType.F16 : named;
    }

    public String label() {
        return named == null ? DEFAULT : named.label();
    }

    /** The format where auto does not mean int8. */
    public CacheType withoutChoice() {
        return Objects.requireNonNullElse(named, CacheType.F16);
    }

    public boolean allowsInt8() {
        return named == null || named == CacheType.INT8;
    }

    /** Whether it rules devices out. Auto does not, and means F16 on them. */
    public boolean needsProcessor() {
        return named == CacheType.INT8;
    }
}
