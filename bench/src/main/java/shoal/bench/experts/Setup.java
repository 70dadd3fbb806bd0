package shoal.bench.experts;

import java.io.IOException;
import java.nio.file.Path;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.bench.race.RandomModels;
import shoal.engine.make.FileType;

/**
 * What all parts share.
 *
 * @param tiny whether each part does as little as proves that it works; its figures mean nothing then
 * @param trained a trained mixture, or null if none was found
 * @param mixture the shape of the large random mixture
 * @param like the shape of the dense random model
 * @param peer llama.cpp's llama-bench, or null
 * @param scratch an empty folder that is removed afterwards
 */
record Setup(
        boolean tiny,
        @Nullable Path trained,
        String mixture,
        String like,
        @Nullable Path peer,
        @Nullable Path cache,
        Path scratch,
        Consumer<String> progress) {
    Path randomMixture() throws IOException {
        return RandomModels.get(cache, mixture, FileType.of("Q4_K_M"), progress);
    }

    Path randomDense() throws IOException {
        return RandomModels.get(cache, like, FileType.of("Q8_0"), progress);
    }
}
