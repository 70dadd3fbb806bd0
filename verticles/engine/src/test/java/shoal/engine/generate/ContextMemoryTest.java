package shoal.engine.generate;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.bridge.kernel.CacheType;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerWeights;
import shoal.core.placement.CutCosts;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;

/** The planner counts layer by layer from a header, and a node counts the stage that it opens. */
class ContextMemoryTest {
    static Stream<String> tinyModels() {
        return Recipe.all().stream().map(Recipe::name).filter(name -> name.endsWith("-tiny"));
    }

    @ParameterizedTest
    @MethodSource("tinyModels")
    void thePlannerCountsWhatANodeTakes(String name, @TempDir Path folder) throws IOException {
        Path path = folder.resolve("model.gguf");
        RandomModel.write(Recipe.of(name), FileType.Q8_0, true, 1, path, _ -> {});
        try (ModelFile file = ModelFile.open(path)) {
            Gguf header = file.header();
            List<LayerWeights.Part> parts = LayerWeights.ofLayers(header);
            CutCosts costs = ContextMemory.of(header, CacheType.F16)
                    .cuts(
                            parts.stream().map(LayerWeights.Part::layers).toList(),
                            0,
                            LayerWeights.Shared.of(header, parts));
            for (int first = 0; first < parts.size(); first++) {
                long weights = 0;
                for (int last = first; last < parts.size(); last++) {
                    weights += parts.get(last).memoryBytes();
                    var layers = new LayerRange(first, last);
                    assertEquals(
                            Architectures.memory(header, layers, CacheType.F16)
                                    .inAccount()
                                    .bytes(costs.positions()),
                            weights + costs.contextBytes(first, last),
                            layers::toString);
                }
            }
        }
    }
}
