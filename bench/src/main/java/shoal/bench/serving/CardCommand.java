package shoal.bench.serving;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.codec.base.Bounds;

/** All that one visit to a machine with a GPU can tell: whether Shoal computes rightly there, and how fast beside llama-server. */
@Command(
        name = "card",
        description = "shoal up beside llama-server on a GPU, with checks of its results, in ten minutes.")
public final class CardCommand extends BenchCommand {
    /** In their order, with their parts of the budget. */
    private enum Part {
        doctor(5),
        text(2),
        race(CardRace.CARD_WEIGHT),
        kernels(4),
        cpu(CardRace.CPU_WEIGHT);

        final int weight;

        Part(int weight) {
            this.weight = weight;
        }
    }

    /** The weight of listing the devices, and of making a model. */
    private static final int CHORE = 1;

    @Option(
            names = "--llama",
            required = true,
            paramLabel = "DIR",
            description = "The folder of llama-server, built with shared libraries. Shoal uses its ggml.")
    private Path llama = Path.of("");

    @Option(names = "--device", paramLabel = "NAME", description = "As llama-server names it; default: its first.")
    private @Nullable String device;

    @Option(names = "--model", paramLabel = "FILE", description = "A GGUF file to race with; it may repeat.")
    private List<Path> models = new ArrayList<>();

    @Option(
            names = "--like",
            split = ",",
            defaultValue = "qwen3-0.6b,qwen35-0.8b",
            paramLabel = "SHAPE",
            description = "Without --model: shapes of shoal make-model (default: ${DEFAULT-VALUE}).")
    private List<String> shapes = new ArrayList<>();

    @Option(names = "--trained", paramLabel = "FILE", description = "For the text; default: the bundled model.")
    private @Nullable Path trained;

    @Option(
            names = "--parts",
            split = ",",
            defaultValue = "doctor,text,race,kernels,cpu",
            paramLabel = "PART",
            description = "Default: ${DEFAULT-VALUE}.")
    private List<Part> parts = new ArrayList<>();

    @Option(
            names = "--depth",
            defaultValue = "6000",
            paramLabel = "N",
            description = "The tokens of a long prompt (default: ${DEFAULT-VALUE}).")
    private int depth;

    @Option(
            names = "--tokens",
            defaultValue = "256",
            paramLabel = "N",
            description = "The tokens of a single user's answer (default: ${DEFAULT-VALUE}).")
    private int tokens;

    @Option(
            names = "--seconds",
            defaultValue = "570",
            paramLabel = "N",
            description = "The time for all parts together (default: ${DEFAULT-VALUE}).")
    private int seconds;

    @Option(names = "--logs", paramLabel = "DIR", description = "Keep each program's log, and doctor's report.")
    private @Nullable Path logs;

    @Override
    protected Report measure() throws IOException, InterruptedException {
        Bounds.requireRange("--depth", depth, CardWork.TURN, 1 << 20);
        Bounds.requireRange("--tokens", tokens, 4, 1 << 16);
        Bounds.requireRange("--seconds", seconds, 1, 86_400);
        var rig = new CardRig(
                llama.toAbsolutePath(), scratch(), logs == null ? scratch() : Files.createDirectories(logs));
        if (!Files.isExecutable(rig.llamaServer())) {
            throw new IOException(llama + " has no llama-server; name the folder bin of llama.cpp's build");
        }
        int raced = !parts.contains(Part.race) ? 0 : models.isEmpty() ? shapes.size() : models.size();
        int made = !models.isEmpty() ? 0 : Math.max(raced, parts.contains(Part.cpu) ? 1 : 0);
        int weight = parts.stream()
                .distinct()
                .mapToInt(part -> part.weight * (part == Part.race ? raced : 1))
                .sum();
        var budget = new TimeBudget(Duration.ofSeconds(seconds), weight + CHORE * (1 + made), System::nanoTime);

        Card card = budget.run(CHORE, () -> card(rig));
        var report = new Report("card", Machine.described())
                .setting("device", card.name() + " (" + card.description() + ")")
                .setting("tuned", "llama-server -np 32 -bs --cache-ram 0")
                .setting("default", "llama-server");
        progress("on " + card.name() + ": " + card.description());
        var checks = new CardChecks(rig, card);
        check(report, budget, Part.doctor, checks::doctor);
        check(report, budget, Part.text, () -> checks.text(trained == null ? bundled() : trained));
        var files = new ArrayList<>(models);
        for (String shape : shapes.subList(0, made)) {
            attempt(report, shape, () -> files.add(budget.run(CHORE, () -> make(rig, shape))));
        }
        try (var busy = new BusyShare()) {
            busy.watch();
            var race = new CardRace(rig, budget, busy, report, BenchCommand::progress);
            for (Path model : raced == 0 ? List.<Path>of() : files) {
                attempt(report, CardRace.name(model), () -> race.onCard(card, model, depth, tokens));
            }
            check(report, budget, Part.kernels, checks::ownKernels);
            if (parts.contains(Part.cpu) && !files.isEmpty()) {
                attempt(report, Part.cpu.name(), () -> race.onCpu(files.getFirst(), depth, tokens));
            }
        }
        return report;
    }

    private Card card(CardRig rig) throws IOException, InterruptedException {
        int code = rig.run("devices", new ProcessBuilder(rig.llamaServer().toString(), "--list-devices"));
        String listing = rig.read("devices");
        if (code != 0) {
            throw new IOException("llama-server does not run: " + DailyServer.lastLine(listing));
        }
        return Card.of(listing, device);
    }

    private Path bundled() throws IOException {
        Path file = scratch().resolve("stories-q8_0.gguf");
        try (InputStream in = Objects.requireNonNull(getClass().getResourceAsStream("/models/stories-q8_0.gguf"))) {
            Files.copy(in, file);
        }
        return file;
    }

    private static Path make(CardRig rig, String shape) throws IOException, InterruptedException {
        Path file = rig.scratch().resolve(shape + ".gguf");
        if (rig.runShoal(shape, "make-model", "--like=" + shape, "--type=Q4_K_M", "--out=" + file) != 0) {
            throw new IOException(DailyServer.lastLine(rig.read(shape)));
        }
        return file;
    }

    private void check(Report report, TimeBudget budget, Part part, Callable<String> check)
            throws InterruptedException {
        if (parts.contains(part)) {
            attempt(report, part.name(), () -> {
                String finding = part + ": " + budget.run(part.weight, check);
                progress(finding);
                report.note(finding);
            });
        }
    }

    private interface Step {
        void take() throws IOException, InterruptedException;
    }

    /** A machine with a GPU may be hard to get again, so no failure ends the run. */
    private static void attempt(Report report, String name, Step step) throws InterruptedException {
        try {
            step.take();
        } catch (IOException | RuntimeException failure) {
            String sentence = name + " FAILED: " + failure.getMessage();
            progress(sentence);
            report.fail(sentence);
        }
    }
}
