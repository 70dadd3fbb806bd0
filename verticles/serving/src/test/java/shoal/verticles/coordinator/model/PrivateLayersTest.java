package shoal.verticles.coordinator.model;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.io.IOException;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.LayerRange;
import shoal.engine.arch.Architectures;
import shoal.engine.model.ModelFile;
import shoal.engine.model.ModelLayout;
import shoal.verticles.TinyModels;

/** Which layers of each family may go to strangers. */
class PrivateLayersTest {
    @ParameterizedTest
    @CsvSource({"qwen35, all", "deepseek4, some", "qwen4exp, none", "gemma4-e2b, none", "qwen35-nextn, none"})
    void middleLayersThatReadTokenIdsAreNotShared(String family, String shared) throws IOException {
        try (ModelFile file = ModelFile.open(TinyModels.file(family))) {
            ModelLayout layout = Architectures.layout(file.header());
            int layers = layout.config().layers();
            List<Integer> open = IntStream.range(0, layers)
                    .filter(layer -> !layout.seesTokens(new LayerRange(layer, layer)))
                    .boxed()
                    .toList();
            assertEquals(
                    shared,
                    open.isEmpty() ? "none" : open.size() == layers - 2 ? "all" : "some",
                    open + " of " + layers);
            assertFalse(open.contains(0) || open.contains(layers - 1));
        }
    }
}
