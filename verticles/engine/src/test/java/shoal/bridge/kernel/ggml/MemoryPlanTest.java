package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.SplitKernels;
import shoal.bridge.kernel.scalar.ScalarProvider;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.GgmlType;
import shoal.engine.arch.Architectures;
import shoal.engine.make.Recipe;
import shoal.engine.make.SparseSource;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/** Models of real sizes on cards of real sizes. */
@Tag("deep")
@Tag("ggml")
class MemoryPlanTest {
    private static final Recipe DENSE_32B = new Recipe(
            "32b", Recipe.Family.QWEN3, 64, 5120, 64, 8, 128, 25_600, 151_936, 131_072, 1e6f, 0, 0, 0, false);
    private static final int NOT_CHOSEN = ModelConfig.MAX_CONTEXT;

    @TempDir
    private Path directory;

    private Consumer<GgmlKernels> eachCard = _ -> {};

    private record Plan(String placement, long positions) {
        /** Of all cards together. */
        int layersOnCards() {
            var onCpu = Pattern.compile("layers (\\d+)-\\d+ on scalar").matcher(placement);
            return onCpu.find() ? Integer.parseInt(onCpu.group(1)) : Integer.MAX_VALUE;
        }
    }

    private Plan plan(Recipe recipe, int context, int... cardsGib) throws IOException {
        List<SplitKernels.Share> shares = new ArrayList<>();
        for (long gib : cardsGib) {
            GgmlKernels card =
                    GgmlBuilds.TWIN.open(Backend.capacity(gib << 30, gib << 30, false, cardsGib.length > 1), true);
            eachCard.accept(card);
            shares.add(new SplitKernels.Share(card, SplitKernels.AS_MANY_AS_FIT));
        }
        shares.add(new SplitKernels.Share(new ScalarProvider().open(new KernelSettings(null, 1)), 0));
        try (var model = new SparseSource(recipe, GgmlType.Q4_K, directory);
                var kernels = new SplitKernels(shares);
                Stage stage = Architectures.open(
                        model,
                        new LayerRange(0, recipe.layers() - 1),
                        new StageSettings(kernels, context, CacheType.F16))) {
            return new Plan(stage.placement(), stage.compiled().mostPositions());
        }
    }

    @ParameterizedTest
    @CsvSource({"16, 16", "12, 12", "24, 8", "8, 16"})
    void twoCardsHoldNearlyTheContextOfOneWithTheirMemory(int first, int second) throws IOException {
        Plan one = plan(DENSE_32B, NOT_CHOSEN, first + second);
        Plan two = plan(DENSE_32B, NOT_CHOSEN, first, second);
        assertTrue(two.positions() >= 0.9 * one.positions() && one.positions() > 8_192, one + " " + two);
        assertEquals(Integer.MAX_VALUE, two.layersOnCards(), two::toString);
    }

    @Test
    void aModelStaysOnOneCardThatHoldsItsWholeContext() throws IOException {
        assertEquals("", plan(Recipe.of("qwen3-0.6b"), NOT_CHOSEN, 16, 16).placement());
    }

    @Test
    void aChosenContextMovesLayers() throws IOException {
        assertEquals("", plan(DENSE_32B, NOT_CHOSEN, 24).placement());
        Plan chosen = plan(DENSE_32B, 49_152, 24);
        assertTrue(
                chosen.layersOnCards() < 64 && chosen.positions() >= 49_152 && chosen.positions() < 53_000,
                chosen::toString);
    }

    @Test
    void aSlowCpuBackEndGetsNoExperts() throws IOException {
        Recipe mixture = Recipe.of("qwen3moe-30b");
        assertTrue(plan(mixture, NOT_CHOSEN, 12).placement().startsWith("the experts of"));
        eachCard = GgmlKernels::avoidCpuBackEnd;
        Plan whole = plan(mixture, NOT_CHOSEN, 12);
        assertFalse(whole.placement().contains("experts"), whole::toString);
        // The experts do not leave for a long context either.
        assertTrue(
                whole.layersOnCards() > 24 && whole.layersOnCards() < 48 && whole.positions() < 16_384,
                whole::toString);
    }
}
