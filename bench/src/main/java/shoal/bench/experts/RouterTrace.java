package shoal.bench.experts;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.expert.ExpertRegistry;
import shoal.engine.expert.DiskExperts;
import shoal.engine.expert.ExpertCache;
import shoal.engine.expert.PagedModel;
import shoal.engine.model.ModelFile;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Notes which experts the engine guesses and which its routers choose, so that a tab can page by the same. */
record RouterTrace(ArrayNode steps) implements WatchedModel.Listener {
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
                HitsPart.answers(
                        new WatchedModel(new PagedModel(file, cache), new RouterTrace(json.putArray("steps"))),
                        kernels,
                        tokens);
            }
            Files.writeString(target, json.toString());
        }
    }

    private ObjectNode note(String kind, int layer, int[] experts) {
        ObjectNode step = steps.addObject().put("layer", layer);
        Arrays.stream(experts).forEach(step.putArray(kind)::add);
        return step;
    }

    @Override
    public void chosen(int layer, int[] experts) {
        note("chosen", layer, experts);
    }

    @Override
    public void guessed(int layer, int[] experts, float[] chances) {
        ArrayNode told = note("guessed", layer, experts).putArray("chances");
        for (float chance : chances) {
            told.add(chance);
        }
    }
}
