package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.MalformedException;
import shoal.codec.text.Tokenizers;
import shoal.engine.model.ModelFile;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.json.JsonMapper;

/** Turns text into token ids. */
@Command(name = "tokenize", description = "Show the token ids of a text.", mixinStandardHelpOptions = true)
public final class TokenizeCommand implements Callable<Integer> {
    @Option(
            names = "--model",
            required = true,
            paramLabel = "MODEL",
            description = Models.HELP + " Its metadata is enough.")
    @SuppressWarnings("NullAway.Init")
    private String modelName;

    @Option(names = "--no-special", description = "Add no special tokens and read none in the text.")
    private boolean noSpecial;

    @Option(names = "--json", description = "Print {\"tokens\":[…]}.")
    private boolean json;

    @Parameters(index = "0", paramLabel = "TEXT")
    @SuppressWarnings("NullAway.Init")
    private String text;

    private final Environment environment;

    TokenizeCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        Path model = Models.resolve(modelName, environment);
        try (ModelFile file = ModelFile.open(model)) {
            var tokens = LocalModel.boxed(Tokenizers.of(file.header()).encode(text, !noSpecial, !noSpecial));
            environment.println(
                    json
                            ? JsonMapper.shared().writeValueAsString(Map.of("tokens", tokens))
                            : tokens.stream().map(String::valueOf).collect(Collectors.joining(" ")));
            return CommandLine.ExitCode.OK;
        } catch (MalformedException malformed) {
            throw LocalModel.inFile(model, malformed);
        }
    }
}
