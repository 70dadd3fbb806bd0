package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.document.Pages;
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

    @Option(names = "--pages", paramLabel = "PAGES", description = "Only these pages, such as 1-3,7.")
    private String pages = "";

    private final Environment environment;

    ReadCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        Terminal.forModelText(environment).println(Attachment.of(file).text(environment, new Pages(pages)));
        return CommandLine.ExitCode.OK;
    }
}
