package shoal.engine.make;

import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.arch.Architectures;
import shoal.engine.model.AbsentTensors;
import shoal.engine.model.StageSettings;

class AbsentTensorsTest {
    static Stream<String> recipes() {
        return Recipe.all().stream()
                .filter(recipe -> recipe.vocabulary() <= 32_000)
                .map(Recipe::name);
    }

    @ParameterizedTest
    @MethodSource("recipes")
    void aHeaderAloneShowsWhetherAModelOpens(String name) {
        Recipe recipe = Recipe.of(name);
        open(recipe, recipe.tensors());
        assertThrows(
                MalformedException.class,
                () -> open(
                        recipe,
                        recipe.tensors().stream()
                                .filter(tensor -> !tensor.name().startsWith("blk.1."))
                                .toList()));
    }

    private static void open(Recipe recipe, List<TensorInfo> tensors) {
        Gguf header = GgufWriter.write(recipe.metadata("absent"), tensors).gguf();
        var settings = new KernelSettings("scalar", 1);
        try (Kernels kernels = KernelChoice.of(settings).provider().open(settings)) {
            Architectures.open(
                            new AbsentTensors(header),
                            Architectures.config(header).allLayers(),
                            StageSettings.of(kernels))
                    .close();
        }
    }
}
