package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.Random;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.device.Devices;
import shoal.bridge.kernel.ggml.GgmlBuilds;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.engine.model.Batch;
import shoal.engine.model.EmbeddingChain;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/** Which layers choose what a token sees, and what happens to a choice that travels. */
class IndexerTest {
    private static List<Integer> choosing(EditedModel model) {
        return Architectures.layout(model.source().header()).kept().stream()
                .filter(each -> each.name().equals("index"))
                .map(each -> each.part().layer())
                .toList();
    }

    @Test
    void aFileWithoutTheListIsToldByItsContextLength() throws IOException {
        var model = new EditedModel(References.made("glm-dsa-tiny"));
        assertEquals(List.of(0, 1), choosing(model));
        model.keys.remove("glm-dsa.attention.indexer.types");
        assertEquals(List.of(0, 1, 2, 3), choosing(model));
        model.set("context_length", 1 << 20);
        model.set("block_count", 13);
        assertEquals(List.of(0, 1, 2, 6, 10), choosing(model));
    }

    @Test
    void aFirstLayerThatSharesIsRefused() throws IOException {
        var model = new EditedModel(References.made("glm-dsa-tiny"));
        model.set("attention.indexer.types", 0);
        String message =
                assertThrows(MalformedException.class, () -> choosing(model)).getMessage();
        assertTrue(message.startsWith("layer 0 takes the indexer of an earlier layer"), message);
    }

    @Test
    void aChoiceBeyondTheTextMeansItsEnd() throws IOException {
        assertChoicesEndWithTheText(() -> EmbeddingChain.kernels("cpu"));
    }

    @Test
    @Tag("deep")
    @Tag("opencl-models")
    void soItDoesOnDevices() throws IOException {
        assertChoicesEndWithTheText(Devices::open);
        assertChoicesEndWithTheText(() -> GgmlBuilds.NEWEST.open(Long.MAX_VALUE));
    }

    private static void assertChoicesEndWithTheText(Supplier<Kernels> open) throws IOException {
        try (Kernels kernels = open.get();
                ModelFile file = ModelFile.open(References.made("glm-dsa-tiny"));
                Stage stage = Architectures.open(file, new LayerRange(2, 3), StageSettings.of(kernels))) {
            assertArrayEquals(logitsWithChoice(stage, 39), logitsWithChoice(stage, 1e9f));
            assertArrayEquals(logitsWithChoice(stage, 0), logitsWithChoice(stage, -5));
        }
    }

    /** The row ends with the token's id and the choice. */
    private static float[] logitsWithChoice(Stage stage, float position) {
        int tokens = 40;
        int width = stage.inputWidth();
        int hidden = stage.config().hidden();
        float[] rows = new float[tokens * width];
        var random = new Random(1);
        for (int i = 0; i < rows.length; i++) {
            rows[i] = i % width < hidden ? (float) random.nextGaussian() : i % width == hidden ? 0 : position;
        }
        try (SequenceMemory sequence = stage.openSequence()) {
            return Chain.run(
                    stage, Batch.ofActivations(sequence, 0, tokens, MemorySegment.ofArray(rows), Batch.Wanted.LAST));
        }
    }
}
