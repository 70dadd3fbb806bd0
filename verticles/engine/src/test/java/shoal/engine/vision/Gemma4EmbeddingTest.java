package shoal.engine.vision;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import shoal.engine.model.ModelFile;

class Gemma4EmbeddingTest {
    @Test
    void givesTheVectorsOfTransformers() throws Exception {
        byte[] rgb = new byte[18 * 12 * Pixels.CHANNELS];
        for (int i = 0; i < rgb.length; i++) {
            rgb[i] = (byte) (i * i % 251);
        }
        try (ModelFile file = ModelFile.open(Path.of(
                        getClass().getResource("/families/gemma4uv.gguf").toURI()));
                var projector = new Projector(file, 1)) {
            new PictureInput("gemma4", ProjectorKind.GEMMA4V, 32, true).require(projector.config());
            assertArrayEquals(
                    file.header().requiredFloats("reference.vectors"),
                    projector.encode(new Pixels(18, 12, rgb), () -> false),
                    1e-3f);
        }
    }
}
