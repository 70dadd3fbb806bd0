package shoal.bench.race;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.ProcessMemory;
import shoal.bench.report.Report;
import shoal.codec.base.Bounds;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.make.Recipe;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.ModelFile;
import shoal.verticles.cli.Relaunch;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.HubUnavailableException;

/** The inference engine beside others, on the same file, with the same threads, taking turns. */
@Command(
        name = "engine",
        description = "Prompt and generation speed beside llama-bench binaries, on the same file, taking turns.")
public final class EngineCommand extends BenchCommand {
    private static final long OWN_MEMORY = 300_000_000;
    private static final String PUBLISHED = "hf.co/HuggingFaceTB/SmolLM2-135M-Instruct";
    private static final List<String> SHAPES = List.of("gemma3-1b", "qwen3-0.6b", "qwen2-0.5b", "llama-1b");
    private static final List<String> TYPES = List.of("Q8_0", "Q4_K_M");
    private static final List<String> PUBLISHED_TYPES = List.of("Q8_0", "Q4_K_M", "BF16");
    private static final int PUBLISHED_DEPTH = 6_000;
    private static final int STEP_DEPTH = 64;

    @Option(
            names = "--model",
            paramLabel = "MODEL",
            description = "A file, folder or hub name instead of the default set; may be repeated.")
    private List<String> models = new ArrayList<>();

    @Option(
            names = "--like",
            split = ",",
            paramLabel = "NAME",
            description = "Shapes of random models, from make-model --list, instead of the default set:"
                    + " SmolLM2-135M-Instruct from the hub, gemma3-1b, qwen3-0.6b, qwen2-0.5b and llama-1b. '"
                    + RecentShapes.NAME + "' is one shape of each recent family, 20 GB for each type.")
    private List<String> like = new ArrayList<>();

    @Option(
            names = "--layers",
            paramLabel = "N",
            description =
                    "Give the random models only so many layers, where the memory holds no whole one for each engine.")
    private @Nullable Integer layers;

    @Option(
            names = "--types",
            split = ",",
            paramLabel = "TYPE",
            description = "Of the set or of --like (default: Q8_0,Q4_K_M; SmolLM2 also BF16).")
    private List<String> types = new ArrayList<>();

    @Option(
            names = "--depth",
            paramLabel = "N",
            description = "Also time prompt and generation behind so many tokens (default: " + PUBLISHED_DEPTH
                    + " for SmolLM2 in the default set, else 0).")
    private @Nullable Integer depth;

    @Option(
            names = "--peer",
            paramLabel = "[NAME=]PATH",
            description = "A llama-bench binary: llama.cpp's, ik_llama.cpp's, or one that takes the same options."
                    + " The Vector API alone is compared with the one named " + EngineRace.LLAMA_CPP + ".")
    private List<String> peers = new ArrayList<>();

    @Option(names = "--peer-option", paramLabel = "TEXT", description = "One more option for all peers.")
    private List<String> peerOptions = new ArrayList<>();

    @Option(
            names = "--options-of",
            paramLabel = "NAME=OPTIONS",
            description = "Options for one peer, such as 'ik=-ctk q8_0 -ctv q8_0'.")
    private Map<String, String> optionsOf = new HashMap<>();

    @Option(
            names = "--cache-types",
            split = ",",
            defaultValue = CacheSetting.DEFAULT,
            paramLabel = "TYPE",
            description = "Shoal's KV caches, one row for each (default: ${DEFAULT-VALUE}).")
    @SuppressWarnings("NullAway.Init")
    private List<String> cacheTypes;

    @Option(
            names = "--threads",
            split = ",",
            defaultValue = "2",
            paramLabel = "N",
            description = "Computing threads, one run for each (default: ${DEFAULT-VALUE}).")
    @SuppressWarnings("NullAway.Init")
    private List<Integer> threads;

    @Option(
            names = "--kernels",
            split = ",",
            defaultValue = "auto",
            paramLabel = "NAME",
            description = "Shoal's kernels, one row for each (default: ${DEFAULT-VALUE}).")
    @SuppressWarnings("NullAway.Init")
    private List<String> kernels;

    @Option(
            names = "--prompt",
            defaultValue = "512",
            paramLabel = "N",
            description = "Tokens of the prompt (default: ${DEFAULT-VALUE}).")
    private int prompt;

    @Option(
            names = "--generate",
            defaultValue = "64",
            paramLabel = "N",
            description = "Tokens generated (default: ${DEFAULT-VALUE}).")
    private int generate;

    @Option(
            names = "--steps",
            split = ",",
            paramLabel = "N",
            description = "Instead, time steps of so many tokens with the logits of each, behind --depth tokens"
                    + " (default: " + STEP_DEPTH + ").")
    private List<Integer> steps = new ArrayList<>();

    @Option(
            names = "--as-for",
            split = ",",
            paramLabel = "N",
            description = "Instead, predict the speed-up of so many threads behind --depth tokens. 2 is also measured.")
    private List<Integer> asFor = new ArrayList<>();

    @Option(
            names = "--rounds",
            defaultValue = "3",
            paramLabel = "N",
            description = "How often all take their turn (default: ${DEFAULT-VALUE}).")
    private int rounds;

    @Mixin
    private final ModelCacheOption cache = new ModelCacheOption();

    @Option(names = "--no-memory", description = "Leave out the memory that shoal generate takes.")
    private boolean noMemory;

    /** A model, and the depth at which it is timed unless --depth says another. */
    private record Entry(RacedModel model, int depth) {}

    @Override
    protected Report measure() throws IOException, InterruptedException {
        if (prompt < 1 || generate < 1 || rounds < 1) {
            throw new IllegalArgumentException("--prompt is " + prompt + ", --generate is " + generate
                    + ", --rounds is " + rounds + "; each must be 1 or more.");
        }
        if (depth != null && depth < 0) {
            throw new IllegalArgumentException("--depth is " + depth + "; it must be 0 or more.");
        }
        List<LlamaBench> rivals = rivals();
        List<CacheSetting> caches = cacheTypes.stream().map(CacheSetting::of).toList();
        if (!asFor.isEmpty()) {
            return predict();
        }
        if (!steps.isEmpty()) {
            return measureSteps(rivals, caches);
        }
        var report = new Report("engine", Machine.described())
                .setting("prompt", prompt)
                .setting("generate", generate)
                .setting("rounds", rounds)
                .setting(
                        "warm-up",
                        "two short prompts and some seconds of tokens before Shoal's first round; each peer's own");
        List<Entry> entries = entries(report);
        entries.forEach(entry -> requireContext(entry.model()));
        var race = new EngineRace(
                new EngineRace.Settings(kernels, caches, rivals, prompt, generate, rounds),
                report,
                EngineCommand::progress);
        for (Entry entry : entries) {
            int behind = depthOf(entry, report);
            for (int count : threads) {
                race.run(entry.model(), count, behind);
            }
            if (!noMemory) {
                memory(report, entry.model().name(), entry.model().file());
            }
        }
        race.summarise();
        return report;
    }

    private List<LlamaBench> rivals() throws IOException {
        var rivals = new ArrayList<LlamaBench>();
        var unused = new TreeSet<>(optionsOf.keySet());
        for (String peer : peers) {
            String name = peer.split("=", 2)[0];
            var options = new ArrayList<>(peerOptions);
            if (unused.remove(name)) {
                options.addAll(List.of(optionsOf.getOrDefault(name, "").strip().split("\\s+")));
            }
            rivals.add(LlamaBench.parse(peer, options));
        }
        if (!unused.isEmpty()) {
            throw new IllegalArgumentException("--options-of names no peer. Add --peer " + unused.first() + "=PATH.");
        }
        return rivals;
    }

    private Report predict() throws IOException {
        asFor.forEach(count -> Bounds.requireRange("--as-for", count, 2, 256));
        if (like.isEmpty() && models.isEmpty()) {
            throw new IllegalArgumentException("--as-for needs --like or --model.");
        }
        int behind = Objects.requireNonNullElse(depth, STEP_DEPTH);
        var report = new Report("engine", Machine.described())
                .setting("depth", behind)
                .setting("prompt", prompt)
                .setting("rounds", rounds);
        var many = new ManyThreads(asFor, behind, prompt, rounds, report, EngineCommand::progress);
        for (String name : models) {
            try (var file = ModelFile.open(Models.resolve(name, Environment.ofProcess()))) {
                many.run(name, file, Architectures.config(file.header()).layers(), kernels.getFirst());
            }
        }
        for (String shape : RecentShapes.expand(like)) {
            Recipe whole = Recipe.of(shape);
            for (String type : types.isEmpty() ? TYPES : types) {
                try (var file = ModelFile.open(RandomModels.get(
                        cache.folder,
                        whole.withLayers(CutStep.LAYERS + 1),
                        FileType.of(type),
                        EngineCommand::progress))) {
                    many.run(shape + " " + type, file, whole.layers(), kernels.getFirst());
                }
            }
        }
        return report;
    }

    private Report measureSteps(List<LlamaBench> rivals, List<CacheSetting> caches)
            throws IOException, InterruptedException {
        var sizes = new TreeSet<>(steps);
        if (sizes.first() < 1) {
            throw new IllegalArgumentException("--steps has " + sizes.first() + "; each must be 1 or more.");
        }
        sizes.add(1);
        int behind = Objects.requireNonNullElse(depth, STEP_DEPTH);
        var report = new Report("engine", Machine.described())
                .setting("depth", behind)
                .setting("rounds", rounds);
        var race = new StepRace(sizes, rivals, rounds, report, EngineCommand::progress);
        for (Entry entry : entries(report)) {
            for (int count : threads) {
                for (String provider : kernels) {
                    for (CacheSetting type : caches) {
                        race.run(entry.model(), provider, type, count, behind);
                    }
                }
            }
        }
        return report;
    }

    private void requireContext(RacedModel model) {
        if (Math.max(prompt, generate) > model.contextLength()) {
            throw new IllegalArgumentException(model.name() + " has a context of " + model.contextLength()
                    + " tokens. Lower --prompt and --generate to that, or name another model.");
        }
    }

    private int depthOf(Entry entry, Report report) {
        int wanted = Objects.requireNonNullElse(depth, entry.depth());
        RacedModel model = entry.model();
        if (wanted > model.contextLength() - Math.max(prompt, generate)) {
            report.note(model.name() + " is not timed behind " + wanted + " tokens: its context has "
                    + model.contextLength());
            return 0;
        }
        if (wanted > 0) {
            report.setting("depth", wanted);
        }
        return wanted;
    }

    private List<Entry> entries(Report report) throws IOException {
        var entries = new ArrayList<Entry>();
        boolean defaultSet = models.isEmpty() && like.isEmpty();
        if (defaultSet) {
            try {
                for (String type : types.isEmpty() ? PUBLISHED_TYPES : types) {
                    entries.add(new Entry(
                            RacedModel.of(
                                    "SmolLM2-135M " + type,
                                    Models.resolve(PUBLISHED + ":" + type, Environment.ofProcess())),
                            PUBLISHED_DEPTH));
                }
            } catch (HubUnavailableException offline) {
                report.note("the published model is left out: " + offline.getMessage());
            }
        }
        for (String name : models) {
            Path file = Models.resolve(name, Environment.ofProcess());
            entries.add(new Entry(RacedModel.of(String.valueOf(file.getFileName()), file), 0));
        }
        List<String> shapes = defaultSet ? SHAPES : RecentShapes.expand(like);
        for (String shape : shapes) {
            for (String name : types.isEmpty() ? TYPES : types) {
                FileType type = FileType.of(name);
                Recipe recipe = Recipe.of(shape);
                if (layers != null) {
                    Bounds.requireRange("--layers", layers, 1, recipe.layers());
                    recipe = recipe.withLayers(layers);
                    report.setting("layers", layers);
                }
                Path file = RandomModels.get(cache.folder, recipe, type, EngineCommand::progress);
                entries.add(new Entry(RacedModel.of(shapes.size() == 1 ? type.name() : shape + " " + type, file), 0));
            }
        }
        return entries;
    }

    /** Runs {@code shoal generate} once and watches how much it holds. */
    private void memory(Report report, String name, Path file) throws IOException, InterruptedException {
        int tokens = 16;
        String text = "once ".repeat(prompt / 2); // a token or two each
        var command = new ArrayList<String>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(Relaunch.FLAGS);
        command.addAll(List.of("-Dshoal.relaunched=true", "-cp", System.getProperty("java.class.path")));
        command.addAll(List.of("shoal.verticles.cli.Main", "generate", "--model", file.toString()));
        command.addAll(List.of("--no-draft", "--prompt", text, "--tokens", String.valueOf(tokens)));
        Process process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
        long peak = 0;
        while (!process.waitFor(10, TimeUnit.MILLISECONDS)) {
            peak = Math.max(peak, ProcessMemory.peakBytes(process.pid()));
        }
        if (process.exitValue() != 0) {
            report.fail("shoal generate --model " + file + " ended with " + process.exitValue());
        } else if (peak == 0) {
            report.note("this system does not tell how much memory a process takes");
        } else {
            long size = Files.size(file);
            report.setting(name + ": memory of shoal generate", peak).setting(name + ": file", size);
            report.ratio(
                    name + ": file + 300 MB over the memory of shoal generate", (size + OWN_MEMORY) / (double) peak, 1);
        }
    }
}
