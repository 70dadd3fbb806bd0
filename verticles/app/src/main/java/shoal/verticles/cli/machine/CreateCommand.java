package shoal.verticles.cli.machine;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.MalformedException;
import shoal.verticles.config.TextFile;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.ModelResolver;
import shoal.verticles.hub.ModelfileCodec;
import tools.jackson.databind.node.ObjectNode;

/** Makes a model from Ollama's Modelfile. Unlike Ollama's own command it uploads nothing: a file after FROM is pulled from where it lies. */
@Command(
        name = "create",
        description =
                "Make a model from a Modelfile: another model or a file, with a system prompt and other defaults.",
        mixinStandardHelpOptions = true)
public final class CreateCommand extends ModelsCommand {
    private static final String USUAL = "Modelfile";

    @Parameters(paramLabel = "NAME", description = "What the model is called.")
    private String name = "";

    @Option(
            names = {"-f", "--file"},
            paramLabel = "FILE",
            description = "The Modelfile (default: ./Modelfile).")
    private Path file;

    @Option(
            names = {"-q", "--quantize"},
            paramLabel = "TYPE",
            description = "The type that safetensors after FROM are converted to, such as Q4_K_M.")
    private @Nullable String type;

    private ObjectNode body = ModelApiClient.about("");

    CreateCommand(Environment environment) {
        super(environment);
        file = environment.path(USUAL);
    }

    /** A faulty Modelfile starts no machine. */
    @Override
    ModelApiClient swarm() throws IOException, InterruptedException {
        file = Files.isDirectory(file) ? file.resolve(USUAL) : file;
        Path ofNotepad = Path.of(file + ".txt");
        file = Files.notExists(file) && Files.exists(ofNotepad) ? ofNotepad : file;
        if (Files.notExists(file)) {
            throw new IOException(
                    file + " does not exist. Write one that begins with FROM MODEL, or name yours with -f FILE.");
        }
        try {
            body = ModelfileCodec.read(TextFile.read(file), text -> ModelApiClient.note(environment, text));
        } catch (MalformedException wrong) {
            throw new MalformedException(file + ": " + wrong.getMessage(), wrong);
        }
        for (String key : List.of("from", "adapter", "draft")) {
            if (body.has(key)) {
                body.put(
                        key,
                        source(
                                environment,
                                file,
                                key.toUpperCase(Locale.ROOT),
                                body.path(key).asString()));
            }
        }
        return ModelApiClient.starting(environment, store);
    }

    /** A path is relative to the Modelfile's folder. What is no file there is a model's name. */
    static String source(Environment environment, Path modelfile, String instruction, String from) throws IOException {
        try {
            Path beside = modelfile
                    .toAbsolutePath()
                    .resolveSibling(environment.home().expand(from))
                    .normalize();
            if (ModelResolver.isPath(beside.toString(), Path::of)) {
                return beside.toString();
            }
            if (from.matches("(?s)(\\.{0,2}|~|\\w:)[/\\\\].*")) {
                throw new IOException(modelfile + ": " + instruction + " names " + beside
                        + ", which does not exist. A path begins at the Modelfile's folder.");
            }
        } catch (InvalidPathException noPath) {
            // Windows allows no colon in a path, and most names have one.
        }
        return from;
    }

    @Override
    void run(ModelApiClient swarm) throws IOException, InterruptedException {
        String original = swarm.obtain(body.path("from").asString() + (type == null ? "" : ":" + type), store);
        String made = swarm.create(name, body.put("from", original));
        environment.println(json ? swarm.require(name).toString() : made);
    }
}
