package shoal.bench.race;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The folder of {@link RandomModels}. */
public final class ModelCacheOption {
    @Option(
            names = "--cache",
            paramLabel = "DIR",
            description = "Where random models are kept for the next time; else .shoal/bench beside the script.")
    public @Nullable Path folder;
}
