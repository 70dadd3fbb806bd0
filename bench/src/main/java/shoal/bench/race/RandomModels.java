package shoal.bench.race;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;

/** Models of random weights that benches make once and keep. */
public final class RandomModels {
    private RandomModels() {}

    /** @param cache where they are kept; null for .shoal/bench beside the script */
    public static Path get(@Nullable Path cache, String shape, FileType type, Consumer<String> progress)
            throws IOException {
        return get(cache, Recipe.of(shape), type, progress);
    }

    static Path get(@Nullable Path cache, Recipe recipe, FileType type, Consumer<String> progress) throws IOException {
        Path folder = cache == null ? Path.of(System.getProperty("shoal.home", "."), ".shoal", "bench") : cache;
        Path file = Files.createDirectories(folder).resolve(recipe.name() + "-" + type + ".gguf");
        if (!Files.exists(file)) {
            progress.accept("making " + file + " …");
            RandomModel.write(recipe, type, false, 1, file, _ -> {});
        }
        return file;
    }
}
