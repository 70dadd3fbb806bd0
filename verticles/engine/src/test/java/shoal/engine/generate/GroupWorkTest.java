package shoal.engine.generate;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.group.GroupSchedule;
import shoal.bridge.kernel.group.Packing;
import shoal.bridge.kernel.group.Step;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.LayerWeights;
import shoal.core.group.StageWork;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;

/** Holds the estimate from metadata to the schedule that a group really runs. */
class GroupWorkTest {
    @TempDir
    Path folder;

    @ParameterizedTest
    @CsvSource({
        "llama-tiny, Q8_0, 0",
        "llama-tiny, F16, 0",
        "mixtral-tiny, Q8_0, 0",
        "gemma3-tiny, Q8_0, 0.15",
        "qwen35-tiny, Q8_0, 0.3"
    })
    void theEstimateMeetsTheSchedule(String name, String type, double error) throws IOException {
        Path path = folder.resolve("model.gguf");
        Recipe recipe = Recipe.of(name);
        RandomModel.write(recipe, FileType.of(type), true, 1, path, _ -> {});
        var settings = new KernelSettings(KernelSettings.CPU, 1);
        try (ModelFile file = ModelFile.open(path);
                var kernels = KernelChoice.of(settings).provider().open(settings)) {
            var work =
                    new GroupWork(ContextMemory.of(file.header(), CacheType.F16), LayerWeights.kind(file.header()), 0);
            for (LayerRange layers : List.of(new LayerRange(0, recipe.layers() - 1), new LayerRange(0, 1))) {
                long bytes = LayerWeights.tokenBytes(file.header(), layers);
                StageWork estimate = work.of(new LayerWeights.Part(layers, bytes, bytes));
                List<Step.Exchange> real =
                        GroupSchedule.of(Architectures.program(
                                        file, layers, new StageSettings(kernels, 32, CacheType.F16)))
                                .stream()
                                .filter(Step.Exchange.class::isInstance)
                                .map(Step.Exchange.class::cast)
                                .toList();
                // The experts' results travel beside the slots.
                double sent = 4.0 * layers.count() * recipe.expertsUsed() * recipe.hidden()
                        + real.stream()
                                .flatMap(exchange -> exchange.slots().stream())
                                .mapToDouble(slot -> slot.slot().width()
                                        * (slot.packed() == null ? 4 : (double) Packing.BLOCK_BYTES / Packing.BLOCK))
                                .sum();
                StageWork.Exchanges exchanges = estimate.exchanges();
                assertEquals(bytes, estimate.tokenBytes());
                assertEquals(real.size(), exchanges.count(), error * real.size(), "exchanges of " + layers);
                assertEquals(
                        sent,
                        exchanges.sharedBytes() + exchanges.leaderBytes(),
                        (0.1 + error) * sent,
                        "bytes of " + layers);
            }
        }
    }
}
