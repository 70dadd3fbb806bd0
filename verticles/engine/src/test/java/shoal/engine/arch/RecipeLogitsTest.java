package shoal.engine.arch;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.FieldSource;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.device.Devices;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Families without a reference model give the logits that llama.cpp gives for their random ones. The resource's README tells how. */
class RecipeLogitsTest {
    private static final List<String> FAMILIES = List.of("gemma", "gemma3n", "granitemoe", "llama4", "olmo2");

    @TempDir
    private Path folder;

    @ParameterizedTest
    @FieldSource("FAMILIES")
    void logitsEqualThoseOfLlamaCpp(String family) throws IOException {
        compare(family, KernelSettings.defaults());
    }

    @ParameterizedTest
    @FieldSource("FAMILIES")
    @Tag("deep")
    @Tag("opencl-families")
    void soTheyDoOnADevice(String family) throws IOException {
        compare(family, Devices.settings());
    }

    private void compare(String family, KernelSettings settings) throws IOException {
        Path path = folder.resolve("model.gguf");
        RandomModel.write(Recipe.of(family + "-tiny"), FileType.F32, true, 1, path, _ -> {});
        JsonNode expected = JsonMapper.shared()
                .readTree(getClass().getResourceAsStream("/recipes/logits.json"))
                .get(family);
        int[] tokens = IntStream.range(0, 12).map(i -> i * 37 % 251 + 5).toArray();
        try (Kernels kernels = KernelChoice.of(settings).provider().open(settings);
                ModelFile file = ModelFile.open(path);
                var chain = new Chain(file, StageSettings.of(kernels), 1, 2)) {
            Chain.assertClose(expected, Arrays.copyOf(chain.logits(tokens), expected.size()), 1e-4);
        }
    }
}
