package shoal.engine.expert;

import java.lang.foreign.MemorySegment;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ArrivingRows;
import shoal.bridge.kernel.PagedWeights;
import shoal.codec.base.LayerRange;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.TensorSource;

/** A model whose routed experts come from a cache; all other tensors come from the source. The caller owns both. */
public record PagedModel(TensorSource source, ExpertCache cache) implements TensorSource {
    @Override
    public @Nullable PagedWeights paged(TensorInfo tensor, int rows, int columns) {
        for (int layer : cache.registry().layers()) {
            int part = cache.registry().stacks(layer).indexOf(tensor);
            if (part >= 0) {
                return new PagedWeights(tensor.type(), rows, columns, cache, layer, part);
            }
        }
        return null;
    }

    @Override
    public long pagedOutBytes(LayerRange layers) {
        ExpertRegistry all = cache.registry();
        return all.isEmpty()
                ? 0
                : Math.round((double) all.within(layers).totalBytes()
                        / all.totalBytes()
                        * (all.totalBytes() - cache.limitBytes()));
    }

    @Override
    public Gguf header() {
        return source.header();
    }

    @Override
    public MemorySegment tensor(TensorInfo tensor) {
        return source.tensor(tensor);
    }

    @Override
    public boolean isWhole() {
        return source.isWhole();
    }

    @Override
    public MemorySegment place(TensorInfo tensor) {
        return source.place(tensor);
    }

    @Override
    public void whenHere(TensorInfo tensor, Consumer<MemorySegment> reader) {
        source.whenHere(tensor, reader);
    }

    @Override
    public @Nullable ArrivingRows arriving(TensorInfo tensor, int firstRow, long rowBytes) {
        return source.arriving(tensor, firstRow, rowBytes);
    }

    @Override
    public boolean hasUnreadVectors(int lastLayer) {
        return source.hasUnreadVectors(lastLayer);
    }

    @Override
    public void readVectors(int lastLayer) {
        source.readVectors(lastLayer);
    }
}
