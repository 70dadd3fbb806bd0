package shoal.verticles.cli;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;
import shoal.bridge.kernel.KernelSettings;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.MagnetLink;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.Tokenizer;
import shoal.codec.wire.Sampling;
import shoal.verticles.cli.common.VectorModule;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.files.Models;
import shoal.verticles.cli.files.TorrentCommand;
import shoal.verticles.cli.model.ChatPrompt;
import shoal.verticles.cli.model.LocalModel;
import shoal.verticles.cli.model.SamplingOptions;
import shoal.verticles.config.ProfileException;
import shoal.verticles.demo.Demo;
import shoal.verticles.demo.ExpertsDemo;
import shoal.verticles.demo.TogetherDemo;
import shoal.verticles.environment.Environment;
import shoal.verticles.store.ModelSplitter;

/** Runs a whole swarm on one machine. */
@Command(
        name = "demo",
        description = "Start a swarm of processes on this machine, and let it tell a story or answer a question.",
        mixinStandardHelpOptions = true)
final class DemoCommand implements Callable<Integer> {
    private static final int MAX_NODES = 32;
    private static final int DEFAULT_NODES = 4;
    private static final String STORY = "Once upon a time";
    private static final String QUESTION = "How do bees make honey?";

    @Spec
    @SuppressWarnings("NullAway.Init")
    private CommandSpec spec;

    @Option(
            names = "--nodes",
            paramLabel = "N",
            description = "How many nodes (default: 4, with --kill one more than shards).")
    private @Nullable Integer chosenNodes;

    @Option(
            names = "--shards",
            defaultValue = "4",
            paramLabel = "S",
            description = "How many shards (default: ${DEFAULT-VALUE}).")
    private int shards;

    @Option(names = "--model", paramLabel = "MODEL", description = Models.HELP + " Default: the bundled model.")
    private @Nullable String modelName;

    @Option(
            names = "--prompt",
            paramLabel = "TEXT",
            description = "The text to go on with (default: " + STORY + "; a --model with a chat template is asked: "
                    + QUESTION + ").")
    private @Nullable String prompt;

    @Option(
            names = "--tokens",
            defaultValue = "96",
            paramLabel = "N",
            description = "How many tokens at most (default: ${DEFAULT-VALUE}).")
    private int tokens;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SamplingOptions samplingOptions;

    @Option(names = "--kill", description = "Kill a stage in the middle of the answer, and see it go on.")
    private boolean kill;

    @Option(
            names = "--magnet",
            description =
                    "Start from a magnet link: one slow seeder has the model, and each node fetches its own layers.")
    private boolean magnet;

    @Option(
            names = "--experts",
            description = "Run a mixture whose experts other nodes hold, and see them come and go.")
    private boolean experts;

    @Option(
            names = "--together",
            description =
                    "Get one answer from one, two and four machines that compute each layer together, and compare the rates.")
    private boolean together;

    @Option(names = "--keep", description = "Leave the swarm running.")
    private boolean keep;

    @Option(names = "--stop", description = "End all swarms that were left running.")
    private boolean stop;

    @Option(names = "--json", description = "Print one JSON object; everything else goes to standard error.")
    private boolean json;

    private final Environment environment;

    DemoCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (stop) {
            int stopped = Demo.stop(environment);
            environment.println(stopped == 0 ? "No swarm is running." : "Ended " + stopped + " swarm(s).");
            return CommandLine.ExitCode.OK;
        }
        if (together) {
            return computeTogether();
        }
        if (experts) {
            return pageExperts();
        }
        int nodes = chosenNodes != null ? chosenNodes : kill ? shards + 1 : DEFAULT_NODES;
        if (magnet && spec.commandLine().getParseResult().hasMatchedOption("--shards")) {
            throw new ProfileException(
                    "with --magnet the model is not split, and each node gets some layers. Leave --shards out, or pass --nodes.");
        }
        requireRange("--nodes", nodes, MAX_NODES);
        requireRange("--shards", shards, MAX_NODES);
        requireRange("--tokens", tokens, 1 << 20);
        if (kill && nodes == 1) {
            throw new ProfileException("--kill needs at least 2 nodes: one must take over.");
        }

        Sampling sampling = samplingOptions.sampling(false);
        Path model = modelName == null ? null : Models.resolve(modelName, environment);
        return Demo.run(
                environment,
                new Demo.Options(nodes, shards, model, prompt(model), tokens, sampling, kill, keep, json, magnet),
                new Program(environment));
    }

    private int computeTogether() throws IOException, InterruptedException {
        refuseBeside("--together", "--nodes", "--shards", "--magnet", "--keep", "--kill", "--experts");
        requireRange("--tokens", tokens, 1 << 20);
        if (tokens == 1) {
            throw new ProfileException("--together times the tokens after the first. Ask for 2 --tokens or more.");
        }
        Path model = modelName == null ? null : Models.resolve(modelName, environment);
        return TogetherDemo.run(
                environment,
                new TogetherDemo.Options(model, prompt(model), tokens, samplingOptions.sampling(false), json),
                new Program(environment));
    }

    private void refuseBeside(String kind, String... options) {
        for (String option : options) {
            if (spec.commandLine().getParseResult().hasMatchedOption(option)) {
                throw new ProfileException(
                        kind + " starts a swarm of its own shape, and ends it. Leave " + option + " out.");
            }
        }
    }

    private int pageExperts() throws IOException, InterruptedException {
        refuseBeside("--experts", "--nodes", "--shards", "--magnet", "--keep");
        requireRange("--tokens", tokens, 1 << 20);
        Path model = modelName == null ? null : Models.resolve(modelName, environment);
        return ExpertsDemo.run(
                environment,
                new ExpertsDemo.Options(model, prompt(model), tokens, samplingOptions.sampling(false), json),
                new Program(environment));
    }

    /** Chooses the prompt. Opening the model also refuses a file that cannot run, before any process starts. */
    private Demo.Prompt prompt(@Nullable Path file) throws IOException {
        if (file != null) {
            try (LocalModel local = LocalModel.open(environment, file, KernelSettings.CPU, 1)) {
                if (prompt == null && ChatTemplate.sourceIn(local.header()) != null) {
                    return new Demo.Prompt(question(local), "> " + QUESTION + "\n\n");
                }
            }
        }
        String text = prompt == null ? STORY : prompt;
        return new Demo.Prompt(text, text);
    }

    /** Renders the question. A begin-of-text token that the template writes is cut off where the tokenizer would add a second one. */
    private static String question(LocalModel local) {
        String text = ChatPrompt.of(local.header(), null).text(List.of(ChatPrompt.message("user", QUESTION)));
        Tokenizer tokenizer = local.generator().tokenizer();
        int[] ids = tokenizer.encode(text, true, true);
        int begin = tokenizer.beginOfText();
        boolean beginsTwice = ids.length > 1 && ids[0] == begin && ids[1] == begin;
        return beginsTwice
                ? text.substring(new String(tokenizer.bytes(begin, true), StandardCharsets.UTF_8).length())
                : text;
    }

    private static void requireRange(String option, int value, int max) {
        if (value < 1 || value > max) {
            throw new ProfileException(option + " is " + value + ", allowed 1.." + max + ".");
        }
    }

    /** What the demo needs of this program. */
    private static final class Program implements Demo.Tools {
        private final Environment environment;

        Program(Environment environment) {
            this.environment = environment;
        }

        @Override
        public List<String> command(boolean computes) {
            boolean byVectors = computes && !VectorModule.computesNatively();
            return byVectors ? timedCommand() : command(Relaunch.shortLivedFlags(Relaunch.jar()));
        }

        @Override
        public List<String> timedCommand() {
            return command(Relaunch.ownRoleFlags());
        }

        private static List<String> command(List<String> flags) {
            var command = new ArrayList<String>();
            command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
            command.addAll(flags);
            command.addAll(List.of("-Xmx512m", "-Dshoal.relaunched=true"));
            command.add("-cp");
            command.add(absoluteClassPath());
            command.add(Main.class.getName());
            return command;
        }

        private static String absoluteClassPath() {
            return String.join(
                    java.io.File.pathSeparator,
                    java.util.Arrays.stream(
                                    System.getProperty("java.class.path").split(java.io.File.pathSeparator))
                            .map(entry -> Path.of(entry).toAbsolutePath().toString())
                            .toList());
        }

        @Override
        public void split(Path model, int shards, Path directory) throws IOException {
            new ModelSplitter().split(model, shards, directory, "");
        }

        @Override
        public String link(Path file, Endpoint peer) throws IOException {
            Metainfo hashed = TorrentCommand.hash(environment, file);
            return new MagnetLink(hashed.infoHash(), hashed.name(), List.of(peer)).toString();
        }

        @Override
        public Demo.Reference generate(Path model, String prompt, int tokens, Sampling sampling) throws IOException {
            try (LocalModel local = LocalModel.open(environment, model, KernelSettings.CPU, 1)) {
                var generation = local.generator().generate(prompt, tokens, sampling, _ -> {});
                return new Demo.Reference(generation.tokens(), generation.text());
            }
        }

        @Override
        public String software() {
            return "shoal " + Version.number();
        }
    }
}
