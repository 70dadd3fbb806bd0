package shoal.bench.experts;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.expert.DiskExperts;
import shoal.bridge.expert.ExpertCache;
import shoal.bridge.expert.PagedModel;
import shoal.bridge.kernel.ExpertPaging;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.LateExperts;
import shoal.bridge.kernel.PagedWeights;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.model.ModelFile;
import shoal.bridge.model.TensorSource;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Notes which experts the engine guesses and which its routers choose, so that a tab can page by the same. */
record RouterTrace(PagedModel model, ArrayNode steps) implements TensorSource, ExpertPaging {
    /** A less likely expert would take the link and the room of a likelier one. */
    private static final float WORTH_FETCHING = 0.1f;

    /** Writes the steps of the prompts of {@link HitsPart}, and the mixture's shape. */
    static void write(Path mixture, int tokens, Path target) throws IOException {
        try (ModelFile file = ModelFile.open(mixture);
                Kernels kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1))
                        .kernels()) {
            ExpertRegistry registry = ExpertRegistry.of(file.header());
            ObjectNode json = JsonMapper.shared()
                    .createObjectNode()
                    .put("experts", registry.expertsPerLayer())
                    .put("bytes", registry.expertBytes(registry.layers().getFirst()));
            registry.layers().forEach(json.putArray("layers")::add);
            try (var cache = new ExpertCache(registry, registry.totalBytes() / 2, new DiskExperts(file, false))) {
                HitsPart.answers(new RouterTrace(new PagedModel(file, cache), json.putArray("steps")), kernels, tokens);
            }
            Files.writeString(target, json.toString());
        }
    }

    private void note(String kind, int layer, int[] experts) {
        Arrays.stream(experts).forEach(steps.addObject().put("layer", layer).putArray(kind)::add);
    }

    @Override
    public Turn need(int layer, int[] experts) {
        note("chosen", layer, experts);
        return model.cache().need(layer, experts);
    }

    @Override
    public void expect(int layer, int[] experts, float[] chances) {
        note(
                "guessed",
                layer,
                IntStream.range(0, experts.length)
                        .filter(i -> chances[i] >= WORTH_FETCHING)
                        .map(i -> experts[i])
                        .toArray());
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
