package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.bench.race.Dllama;
import shoal.bench.race.ModelCacheOption;
import shoal.bench.race.RandomModels;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.engine.make.FileType;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;

/** {@code ./shoal bench serving}: what a swarm of processes on this machine does beside one process, and when stages die. */
@Command(
        name = "serving",
        description = "A swarm of processes on loopback: beside one process, with many users, and with stages killed.")
public final class ServingCommand extends BenchCommand {
    private static final int MAX_LONG_PROMPT = 1 << 18;
    private static final Set<String> PARTS = Set.of(
            "shipped",
            "hop",
            "decode",
            "prefill",
            "users",
            "kill",
            "peers",
            "fairness",
            "drafts",
            "distance",
            "rpc",
            "together");
    private static final List<String> TOGETHER_SHAPES = List.of("llama-1b", "smollm3-3b");

    /** Together takes many short turns, and the other parts a few long ones. */
    private static final int TOGETHER_TOKENS = 24;

    private static final int TOGETHER_ROUNDS = 9;
    private static final int TOKENS = 96;
    private static final int DRAFTS_TOKENS = 48;
    private static final int ROUNDS = 3;

    @Option(
            names = "--model",
            paramLabel = "MODEL",
            description = "A file, folder or hub name; else one of random weights is made, but drafts takes "
                    + DraftModels.MODEL + " and distance the bundled one.")
    private @Nullable String model;

    @Mixin
    private final DraftOptions drafts = new DraftOptions();

    @Option(
            names = "--like",
            paramLabel = "NAME",
            description =
                    "The shape of the random model (default: llama-1b; gemma3-1b with fairness; together takes llama-1b and smollm3-3b).")
    private @Nullable String like;

    @Option(names = "--type", paramLabel = "TYPE", description = "Its weights (default: Q8_0, or Q4_K_M in together).")
    private @Nullable String type;

    @Option(
            names = "--parts",
            split = ",",
            defaultValue = "shipped,hop,decode,prefill,users,kill,peers",
            paramLabel = "PART",
            description = "What to measure: shipped (all cores, from the first answer on), "
                    + "hop, decode, prefill, users, kill (a spare takes over), peers (weights come from peers), "
                    + "fairness (short answers beside a long prompt, and its next turn), "
                    + "drafts (speculative decoding beside plain decoding and Ollama), distance (only its stages 130 ms apart), "
                    + "together (two nodes compute each layer together, beside one node), "
                    + "rpc (needs --peer) (default: ${DEFAULT-VALUE}).")
    @SuppressWarnings("NullAway.Init")
    private List<String> parts;

    @Option(
            names = "--tokens",
            paramLabel = "N",
            description = "Tokens of each answer (default: " + TOKENS + ", or " + TOGETHER_TOKENS
                    + " in together). In drafts it is " + DRAFTS_TOKENS
                    + ", with a third more for an edit and a sixth less for JSON.")
    private @Nullable Integer chosenTokens;

    @Option(
            names = "--prompt",
            defaultValue = "512",
            paramLabel = "N",
            description = "Tokens of the long prompt, about (default: ${DEFAULT-VALUE}).")
    private int prompt;

    @Option(
            names = "--long-prompt",
            defaultValue = "30000",
            paramLabel = "N",
            description = "Tokens of the first turn in fairness, about (default: ${DEFAULT-VALUE}).")
    private int longPrompt;

    @Option(
            names = "--nodes",
            defaultValue = "1",
            paramLabel = "N",
            description = "Nodes that share the layers in fairness (default: ${DEFAULT-VALUE}).")
    private int nodes;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description =
                    "How often all take their turn (default: " + ROUNDS + ", or " + TOGETHER_ROUNDS + " in together).")
    private @Nullable Integer chosenRounds;

    @Option(
            names = "--kills",
            defaultValue = "3",
            paramLabel = "N",
            description = "How many stages are killed in the middle of an answer (default: ${DEFAULT-VALUE}).")
    private int kills;

    @Option(
            names = "--streams",
            defaultValue = "1",
            paramLabel = "N",
            description = "Answers under way when a stage is killed (default: ${DEFAULT-VALUE}).")
    private int streams;

    @Option(
            names = "--spares",
            defaultValue = "1",
            paramLabel = "N",
            description =
                    "Nodes for each stage beside the one that computes, when stages are killed; as many kills go by before new ones are started (default: ${DEFAULT-VALUE}).")
    private int spares;

    @Option(names = "--logs", paramLabel = "DIR", description = "Where to keep the logs of all processes.")
    private @Nullable Path logs;

    @Option(
            names = "--seed",
            defaultValue = "1",
            paramLabel = "N",
            description = "Which stage is killed and when; in drafts, the seed of sampling.")
    private long seed;

    @Option(
            names = "--threads",
            defaultValue = "1",
            paramLabel = "N",
            description = "Computing threads of each process (default: ${DEFAULT-VALUE}).")
    private int threads;

    @Option(
            names = "--kernels",
            defaultValue = "auto",
            paramLabel = "NAME",
            description = "Kernels of all processes (default: ${DEFAULT-VALUE}).")
    @SuppressWarnings("NullAway.Init")
    private String kernels;

    @Option(
            names = "--peer",
            paramLabel = "DIR",
            description =
                    "For rpc, a folder with llama.cpp's rpc-server and llama-bench, built with GGML_RPC; for together, one with distributed-llama's dllama.")
    private @Nullable Path peer;

    @Mixin
    private final ModelCacheOption cache = new ModelCacheOption();

    /** What all parts need. */
    record Settings(
            Path model,
            int tokens,
            int prompt,
            int rounds,
            int kills,
            int streams,
            int spares,
            long seed,
            int threads,
            String kernels,
            @Nullable Path logs) {
        /** Keeps the logs in a folder of this name, apart from those of other swarms. */
        Settings loggedAs(String name) {
            Path folder = logs == null ? null : logs.resolve(name);
            return new Settings(model, tokens, prompt, rounds, kills, streams, spares, seed, threads, kernels, folder);
        }

        Settings withThreads(int count) {
            return new Settings(model, tokens, prompt, rounds, kills, streams, spares, seed, count, kernels, logs);
        }
    }

    @Override
    protected Report measure() throws IOException, InterruptedException {
        requireAmong("--parts", parts, PARTS);
        drafts.check();
        int tokens = Objects.requireNonNullElse(chosenTokens, parts.contains("drafts") ? DRAFTS_TOKENS : TOKENS);
        int rounds = Objects.requireNonNullElse(chosenRounds, ROUNDS);
        if (tokens < 8 || prompt < 16 || rounds < 1 || kills < 1 || streams < 1 || spares < 1) {
            throw new IllegalArgumentException(
                    "--tokens is " + tokens + ", --prompt is " + prompt + ", --rounds is " + rounds
                            + ", --kills is " + kills + ", --streams is " + streams + ", --spares is " + spares
                            + "; allowed are 8 and 16 tokens or more, and 1 or more of the others.");
        }
        if (longPrompt < 64 || longPrompt > MAX_LONG_PROMPT || nodes < 1) {
            throw new IllegalArgumentException("--long-prompt is " + longPrompt + ", --nodes is " + nodes
                    + "; allowed are 64.." + MAX_LONG_PROMPT + " tokens, and 1 node or more.");
        }
        if (parts.contains("rpc") && peer == null) {
            throw new IllegalArgumentException("rpc needs --peer DIR with llama.cpp's rpc-server and llama-bench.");
        }
        if (parts.contains("together")) {
            return together();
        }
        if (model == null && like == null && parts.contains("drafts")) {
            model = DraftModels.MODEL;
        }
        var settings =
                new Settings(model(), tokens, prompt, rounds, kills, streams, spares, seed, threads, kernels, logs);
        var report = new Report("serving", Machine.described())
                .setting("model", String.valueOf(settings.model().getFileName()))
                .setting(
                        parts.equals(List.of("drafts")) ? "threads of each of two stages" : "threads of each process",
                        threads)
                .setting("tokens", tokens);
        if (!parts.equals(List.of("drafts"))) {
            report.setting("rounds", rounds);
        }
        if (parts.contains("shipped")) {
            new AsShipped(settings, report, ServingCommand::progress).measure();
        }
        if (parts.contains("hop")) {
            new Hops(settings, report, ServingCommand::progress).measure();
        }
        if (parts.contains("decode") || parts.contains("prefill") || parts.contains("users")) {
            new Throughput(settings, report, ServingCommand::progress).measure(Set.copyOf(parts));
        }
        for (String part : List.of("kill", "peers")) {
            if (parts.contains(part)) {
                new Kills(settings, report, ServingCommand::progress).measure(part.equals("kill"));
            }
        }
        if (parts.contains("fairness")) {
            new Fairness(settings, report, ServingCommand::progress).measure(longPrompt, nodes);
        }
        if (parts.contains("drafts") || parts.contains("distance")) {
            if (!parts.contains("drafts")) {
                drafts.kinds = List.of("distance");
                drafts.prompts = rounds;
            }
            String sibling =
                    drafts.sibling == null && DraftModels.MODEL.equals(model) ? DraftModels.SIBLING : drafts.sibling;
            new Drafts(settings, drafts, report, ServingCommand::progress)
                    .measure(sibling == null ? null : Models.resolve(sibling, Environment.ofProcess()), scratch());
        }
        Path binaries = peer;
        if (parts.contains("rpc") && binaries != null) {
            var task = new LlamaRpc.Task(settings.model(), prompt, tokens, threads, rounds);
            new LlamaRpc(binaries, task, report, ServingCommand::progress)
                    .measure(List.of(LlamaRpc.Host.LOOPBACK, LlamaRpc.Host.LOOPBACK), true);
        }
        return report;
    }

    static void requireAmong(String option, List<String> words, Collection<String> allowed) {
        for (String word : words) {
            if (!allowed.contains(word)) {
                throw new IllegalArgumentException(
                        option + " has '" + word + "', allowed are " + String.join(", ", allowed) + ".");
            }
        }
    }

    private Report together() throws IOException, InterruptedException {
        if (Set.copyOf(parts).size() > 1) {
            throw new IllegalArgumentException("together has models and rounds of its own. Give it to --parts alone.");
        }
        if (peer != null) {
            Dllama.programIn(peer);
        }
        var models = new ArrayList<Path>();
        if (model != null) {
            models.add(Models.resolve(model, Environment.ofProcess()));
        } else {
            for (String shape : like == null ? TOGETHER_SHAPES : List.of(like)) {
                models.add(RandomModels.get(
                        cache.folder, shape, FileType.of(type == null ? "Q4_K_M" : type), ServingCommand::progress));
            }
        }
        int tokens = Objects.requireNonNullElse(chosenTokens, TOGETHER_TOKENS);
        int rounds = Objects.requireNonNullElse(chosenRounds, TOGETHER_ROUNDS);
        var report = new Report("serving", Machine.described())
                .setting("threads of each member", threads)
                .setting("tokens", tokens)
                .setting("prompt", prompt)
                .setting("rounds", rounds);
        for (Path file : models) {
            var settings =
                    new Settings(file, tokens, prompt, rounds, kills, streams, spares, seed, threads, kernels, logs);
            new Together(settings, report, ServingCommand::progress).measure(peer);
        }
        return report;
    }

    private Path model() throws IOException {
        if (model == null && like == null && parts.contains("distance")) {
            return DraftModels.bundled(); // Random weights write no prose, and nothing could guess them.
        }
        String shape = like != null ? like : parts.contains("fairness") ? "gemma3-1b" : "llama-1b";
        return model != null
                ? Models.resolve(model, Environment.ofProcess())
                : RandomModels.get(
                        cache.folder, shape, FileType.of(type == null ? "Q8_0" : type), ServingCommand::progress);
    }
}
