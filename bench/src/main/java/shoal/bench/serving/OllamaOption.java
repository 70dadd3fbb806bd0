package shoal.bench.serving;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The rival of the benches that ask a running server. */
final class OllamaOption {
    @Option(
            names = "--ollama",
            paramLabel = "PROGRAM",
            description = "The ollama to race against; else Shoal runs alone.")
    @Nullable Path program;
}
