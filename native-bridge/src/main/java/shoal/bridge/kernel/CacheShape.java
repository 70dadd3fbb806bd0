package shoal.bridge.kernel;

import java.util.List;
import java.util.stream.IntStream;
import shoal.codec.base.Bounds;

/**
 * The shape of a stage's cache for one sequence: pages that grow with it, and in some families a part of fixed size
 * that needs snapshots (docs/adr/0037).
 *
 * @param kvHeads the model's; a part may have fewer
 * @param headSize the model's; a part may have another
 * @param parts in the order of their layers; operations name them by their index
 */
public record CacheShape(int layers, int kvHeads, int headSize, CacheType type, List<CachePart> parts) {
    /** Positions whose keys and values are kept together. */
    public static final int PAGE_POSITIONS = 16;

    private static final int MAX_LAYERS = 65_536;

    public CacheShape {
        Bounds.requireRange("cache layers", layers, 0, MAX_LAYERS);
        Bounds.requireRange("KV heads", kvHeads, 1, 65_536);
        Bounds.requireRange("head size", headSize, 1, 65_536);
        parts = List.copyOf(parts);
        for (CachePart part : parts) {
            if (type == CacheType.Q8_0
                    && part.kind() == CachePart.Kind.KEYS_AND_VALUES
                    && part.size() % CacheType.BLOCK != 0) {
                throw new IllegalArgumentException("a KV cache of type q8_0 needs heads of whole blocks of "
                        + CacheType.BLOCK + " values, this model's have " + part.size() + "; choose f16 or f32");
            }
            if (type == CacheType.INT8
                    && part.kind() == CachePart.Kind.KEYS_AND_VALUES
                    && !Int8Page.fits(part.size())) {
                throw new IllegalArgumentException(
                        "a KV cache of type int8 needs heads of whole blocks of " + CacheType.BLOCK + " values, up to "
                                + Int8Page.LARGEST_HEAD + "; this model's have " + part.size() + "; choose f16 or f32");
            }
        }
        if (type == CacheType.INT8 && parts.stream().noneMatch(part -> part.kind() == CachePart.Kind.KEYS_AND_VALUES)) {
            type = CacheType.F16; // The bytes are the same, so the shapes must be equal too.
        }
    }

    /** Each layer keeps kvHeads * headSize keys and as many values for every position. */
    public CacheShape(int layers, int kvHeads, int headSize, CacheType type) {
        this(
                layers,
                kvHeads,
                headSize,
                type,
                IntStream.range(0, Math.min(layers, MAX_LAYERS))
                        .mapToObj(layer -> CachePart.keysAndValues(layer, kvHeads, headSize, 0))
                        .toList());
    }

    /** Kept in F32. */
    public CacheShape(int layers, int kvHeads, int headSize) {
        this(layers, kvHeads, headSize, CacheType.F32);
    }

    public CacheShape withType(CacheType other) {
        return new CacheShape(layers, kvHeads, headSize, other, parts);
    }

    /** The shape of some of its layers. */
    public CacheShape slice(int first, int count) {
        return new CacheShape(
                count,
                kvHeads,
                headSize,
                type,
                parts.stream()
                        .filter(part -> part.layer() >= first && part.layer() < first + count)
                        .map(part -> part.inLayer(part.layer() - first))
                        .toList());
    }

    public CachePart part(int index) {
        return parts.get(index);
    }

    /** Bytes by which a sequence grows with each position. It is 0 for a stage that has only states and windows. */
    public long bytesPerPosition() {
        return pageBytes() / PAGE_POSITIONS;
    }

    /** Bytes of a page in all layers together. */
    public long pageBytes() {
        return blockBytes(CachePart.Pool.PAGES);
    }

    public long blockBytes(CachePart.Pool pool) {
        return bytesBefore(parts.size(), pool);
    }

    /** Where a part begins in the blocks of its pool. */
    public long offset(int part) {
        return bytesBefore(part, part(part).pool());
    }

    private long bytesBefore(int end, CachePart.Pool pool) {
        long bytes = 0;
        for (int i = 0; i < end; i++) {
            bytes += part(i).pool() == pool ? part(i).blockBytes(type) : 0;
        }
        return bytes;
    }

    /** Whether a sequence can go back only to where a snapshot was kept. */
    public boolean needsSnapshots() {
        return snapshotBytes() > 0;
    }

    /** The most that a sequence takes beside its pages between batches, and again the most that each of its snapshots takes. */
    public long snapshotBytes() {
        long bytes = 0;
        for (CachePart part : parts) {
            bytes += part.snapshotBytes(type);
        }
        return bytes;
    }

    @Override
    public String toString() {
        return "CacheShape[layers=" + layers + ", kvHeads=" + kvHeads + ", headSize=" + headSize + ", type=" + type
                + "]";
    }
}
