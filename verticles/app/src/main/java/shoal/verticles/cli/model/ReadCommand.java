package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.environment.Environment;

/** Shows a document as a model gets it. */
@Command(
        name = "read",
        description = "Show the text that a model gets of a document: a PDF, a Word file, a web page, a mail or text.",
        mixinStandardHelpOptions = true)
public final class ReadCommand implements Callable<Integer> {
    @Parameters(paramLabel = "FILE")
    @SuppressWarnings("NullAway.Init")
    private Path file;

    @Mixin
    private final PagesOption pages = new PagesOption();

    private final Environment environment;

    ReadCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        Terminal.forModelText(environment).println(Attachment.of(file).text(environment, pages.chosen()));
        return CommandLine.ExitCode.OK;
    }
}
