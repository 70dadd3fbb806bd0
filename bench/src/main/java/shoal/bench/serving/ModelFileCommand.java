package shoal.bench.serving;

import java.nio.file.Path;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;

/** A bench that gives one model file to {@code shoal up}. */
abstract class ModelFileCommand extends BenchCommand {
    @Option(names = "--model", required = true, paramLabel = "FILE", description = "A GGUF file.")
    @SuppressWarnings("NullAway.Init")
    Path model;
}
