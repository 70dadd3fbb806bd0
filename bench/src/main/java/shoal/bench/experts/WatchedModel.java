package shoal.bench.experts;

import java.lang.foreign.MemorySegment;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ExpertPaging;
import shoal.bridge.kernel.LateExperts;
import shoal.bridge.kernel.PagedWeights;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.expert.PagedModel;
import shoal.engine.model.TensorSource;

/** A paged model that tells of its routers' choices, and of the engine's guesses, on the engine's thread. */
record WatchedModel(PagedModel model, Listener listener) implements TensorSource, ExpertPaging {
    interface Listener {
        void chosen(int layer, int[] experts);

        default void guessed(int layer, int[] experts, float[] chances) {}
    }

    @Override
    public Turn need(int layer, int[] experts) {
        listener.chosen(layer, experts);
        return model.cache().need(layer, experts);
    }

    @Override
    public void expect(int layer, int[] experts, float[] chances) {
        listener.guessed(layer, experts, chances);
        model.cache().expect(layer, experts, chances);
    }

    @Override
    public @Nullable CompletableFuture<float[]> computeElsewhere(
            int layer, int expert, int tokens, Supplier<float[]> inputs) {
        return null;
    }

    @Override
    public @Nullable LateExperts watcher() {
        return null;
    }

    @Override
    public void chosen(SequenceMemory sequence, int layer, int expert) {
        model.cache().chosen(sequence, layer, expert);
    }

    @Override
    public @Nullable PagedWeights paged(TensorInfo tensor, int rows, int columns) {
        return model.paged(tensor, rows, columns) instanceof PagedWeights paged
                ? new PagedWeights(tensor.type(), rows, columns, this, paged.layer(), paged.part())
                : null;
    }

    @Override
    public Gguf header() {
        return model.header();
    }

    @Override
    public MemorySegment tensor(TensorInfo tensor) {
        return model.tensor(tensor);
    }
}
