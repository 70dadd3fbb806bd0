package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.bridge.hash.BlockHashers;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.reply.ChatFormat;
import shoal.codec.text.reply.ToolChoice;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefixHeader;
import shoal.engine.model.Stage;
import shoal.engine.prefix.PrefixStates;
import shoal.engine.prefix.SharedStage;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.cli.files.Models;
import shoal.verticles.config.TextFile;
import shoal.verticles.environment.Environment;
import shoal.verticles.store.FileHasher;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/** Prefills a prompt prefix once, and writes its KV cache to a file. */
@Command(
        name = "make",
        description = "Read a system prompt or a text, and keep the result.",
        mixinStandardHelpOptions = true)
final class PrefixMakeCommand implements Callable<Integer> {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;

    /**
     * A client may trim the text's end. Recurrent state cannot be cut, so a second snapshot is kept this many tokens
     * earlier.
     */
    private static final int EARLIER_SNAPSHOT = 2 * PAGE;

    @Parameters(paramLabel = "MODEL", description = Models.HELP)
    @SuppressWarnings("NullAway.Init")
    private String model;

    @ArgGroup(multiplicity = "1")
    @SuppressWarnings("NullAway.Init")
    private Beginning beginning;

    /** One of the three. */
    static final class Beginning {
        @Option(
                names = "--system",
                paramLabel = "TEXT",
                description = "A system prompt, for the model's chat template.")
        private @Nullable String system;

        @Option(names = "--system-file", paramLabel = "FILE", description = "The same from a file.")
        private @Nullable Path systemFile;

        @Option(
                names = "--text-file",
                paramLabel = "FILE",
                description = "A text that prompts begin with, without a template.")
        private @Nullable Path textFile;
    }

    @Option(
            names = "--tools",
            paramLabel = "FILE",
            description = "The JSON list of tools that requests offer, as in OpenAI's API.")
    private @Nullable Path tools;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private ComputeOptions computeOptions;

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    private int[] ids = {};

    private final Environment environment;

    PrefixMakeCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        if (tools != null && beginning.textFile != null) {
            throw new IllegalArgumentException("--tools goes with --system or --system-file");
        }
        String text = beginning.system != null
                ? beginning.system
                : TextFile.read(Objects.requireNonNull(
                        beginning.systemFile != null ? beginning.systemFile : beginning.textFile));
        List<?> offered = tools == null ? null : readTools(tools);
        var found = new FoundModel(Models.resolve(model, environment));
        var made = new MadePrefixes(environment);
        try (LocalModel local = computeOptions.open(
                        found,
                        _ -> made.swarmAllowsInt8(found.path()),
                        (header, tokenizer) -> tokenize(text, offered, header, tokenizer));
                SequenceMemory memory = local.generator().onlyStage().openSequence()) {
            Stage stage = local.generator().onlyStage();
            if (ids.length >= stage.contextLength()) {
                throw new IllegalArgumentException("the prefix has " + ids.length
                        + " tokens, but the context length is " + stage.contextLength() + "; shorten the text");
            }
            read(stage, memory);
            PrefixHeader header = PrefixStates.describe(
                    made.kind(local, found.path()).get(),
                    stage.range(),
                    PageHashes.of(ids, ids.length),
                    LocalModel.boxed(ids),
                    memory);
            tell(made.shelf().make(header, file -> PrefixStates.save(SharedStage.alone(stage), memory, file)), header);
        }
        return CommandLine.ExitCode.OK;
    }

    private static List<?> readTools(Path file) throws IOException {
        try {
            if (JsonMapper.shared().readValue(TextFile.read(file), Object.class) instanceof List<?> list) {
                return list;
            }
            throw new MalformedException(file + " must hold a JSON list: the value of a request's \"tools\"");
        } catch (JacksonException noJson) {
            throw new MalformedException(file + " is no JSON: " + noJson.getOriginalMessage(), noJson);
        }
    }

    /**
     * Returns the whole pages that two prompts with different continuations share. So the template and the tokenizer
     * decide where the prefix ends.
     */
    private long tokenize(String text, @Nullable List<?> offered, Gguf header, Tokenizer tokenizer) {
        ChatFormat format =
                beginning.textFile == null ? ChatPrompt.of(header, null).format(tokenizer) : null;
        Function<String, int[]> prompt = next -> format == null
                ? tokenizer.encode(text + next, true, true)
                : format
                        .prompt(
                                List.of(ChatPrompt.message("system", text), ChatPrompt.message("user", next)),
                                offered,
                                ToolChoice.AUTO,
                                Map.of())
                        .stream()
                        .mapToInt(Integer::intValue)
                        .toArray();
        int[] one = prompt.apply("a");
        int differs = Arrays.mismatch(one, prompt.apply("1"));
        int shared = differs < 0 ? one.length : differs;
        if (shared < PAGE) {
            throw new IllegalArgumentException(
                    "prompts would begin with only " + shared + " such tokens, and a prefix has at least " + PAGE);
        }
        ids = Arrays.copyOf(one, shared / PAGE * PAGE);
        return ids.length;
    }

    private void read(Stage stage, SequenceMemory memory) {
        boolean shows = !jsonOption.isJson() && ChatInput.isTyped(environment);
        for (int end : new int[] {ids.length - EARLIER_SNAPSHOT, ids.length}) {
            PrefixStates.read(stage, memory, ids, end, done -> {
                if (shows) {
                    Terminal.control(
                            environment.err(),
                            String.format(
                                    Locale.ROOT,
                                    "\r%,d of %,d tokens%s",
                                    done,
                                    ids.length,
                                    done == ids.length ? "\n" : ""));
                }
            });
            memory.snapshot();
        }
    }

    private void tell(Path file, PrefixHeader header) throws IOException {
        Metainfo torrent = new FileHasher(BlockHashers.best()).hash(file);
        if (jsonOption.isJson()) {
            Map<String, Object> fields = PrefixCommand.fields(file, header, torrent.length());
            fields.put("link", torrent.magnetLink().toString());
            environment.println(JsonMapper.shared().writeValueAsString(fields));
            return;
        }
        environment
                .out()
                .printf(
                        Locale.ROOT,
                        "%s: %,d tokens, %,d bytes%nfile  %s%nlink  %s%n"
                                + "The file reveals the text. To publish it, type: shoal seed FILE%n"
                                + "Others then type: shoal prefix add MODEL LINK%n",
                        header.name(),
                        header.positions(),
                        torrent.length(),
                        file,
                        torrent.magnetLink());
    }
}
