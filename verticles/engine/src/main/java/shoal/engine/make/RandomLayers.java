package shoal.engine.make;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import shoal.bridge.library.LargePages;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.gguf.TensorPlaces;
import shoal.engine.model.TensorSource;

/** Layers of random weights that lie in memory only. They tell how fast a machine is before it has a model. */
public final class RandomLayers implements TensorSource {
    private static final Recipe SHAPE =
            new Recipe("probe", Recipe.Family.LLAMA, 128, 1536, 12, 4, 128, 4096, 1024, 256, 10_000, 0, 0, 0, true);

    /** Drawing takes far longer than copying, so a tensor repeats its first rows. */
    private static final int DRAWN_ROWS = 8;

    private final Gguf header;
    private final LayerRange range;
    private final Map<String, MemorySegment> tensors = new HashMap<>();

    /**
     * @param bytes about how much the layers take; there is at least one
     * @param arena owns the weights
     */
    public RandomLayers(FileType type, long bytes, Arena arena) {
        header = new ModelWriter(
                        GgufWriter.write(SHAPE.metadata(SHAPE.name()), SHAPE.tensors())
                                .gguf(),
                        type,
                        true)
                .header();
        range = new LayerRange(
                0, Math.clamp(bytes / LayerWeights.tokenBytes(header, new LayerRange(0, 0)), 1, SHAPE.layers()) - 1);
        var places = new TensorPlaces(header);
        List<TensorInfo> needed = header.tensors().stream()
                .filter(tensor -> places.isNeeded(tensor.name(), range))
                .toList();
        MemorySegment rest =
                arena.allocate(needed.stream().mapToLong(TensorInfo::sizeBytes).sum(), LargePages.BYTES);
        LargePages.renew(rest);
        var random = new RandomBlocks(1);
        for (TensorInfo tensor : needed) {
            MemorySegment all = rest.asSlice(0, tensor.sizeBytes());
            rest = rest.asSlice(tensor.sizeBytes());
            long drawn = tensor.dimensions().size() == 1
                    ? all.byteSize()
                    : all.byteSize() / tensor.dimensions().getLast() * DRAWN_ROWS;
            RandomModel.fill(SHAPE, tensor, random, all.asSlice(0, drawn));
            for (long at = drawn; at < all.byteSize(); at += drawn) {
                MemorySegment.copy(all, 0, all, at, drawn);
            }
            tensors.put(tensor.name(), all);
        }
    }

    public LayerRange range() {
        return range;
    }

    @Override
    public Gguf header() {
        return header;
    }

    @Override
    public MemorySegment tensor(TensorInfo tensor) {
        return Objects.requireNonNull(tensors.get(tensor.name()), tensor.name());
    }
}
