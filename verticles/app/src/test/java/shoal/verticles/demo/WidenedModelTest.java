package shoal.verticles.demo;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.KernelSettings;
import shoal.codec.wire.Sampling;
import shoal.verticles.cli.model.LocalModel;
import shoal.verticles.environment.Environment;

final class WidenedModelTest {
    @Test
    void copiesOfTheNeuronsTellTheSameStory(@TempDir Path folder) throws IOException {
        Path bundled = Path.of(
                System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");
        Path wide = folder.resolve("wide.gguf");
        assertEquals(5_247_232 + 3 * (8 * 3 * 256 * 512), WidenedModel.write(bundled, 4, wide));
        try (LocalModel model = LocalModel.open(Environment.ofProcess(), wide, KernelSettings.CPU, 1)) {
            assertEquals(
                    List.of(572, 261, 455, 979, 261, 370, 480, 378, 314, 715, 404), // from llama.cpp, as in DemoIT
                    model.generator()
                            .generate("Once", 11, Sampling.GREEDY, _ -> {})
                            .tokens());
        }
    }
}
