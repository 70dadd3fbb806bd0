package shoal.bench.serving;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bench.report.Report;
import shoal.bridge.make.FileType;
import shoal.bridge.make.ModelQuantizer;

/** Two stages whose second one is 130 ms away: the tokens that one answer gets in a round trip, without and with a draft model. */
final class Distance {
    private static final int ROUND_TRIP_MILLIS = 130;
    private static final double AIM = 3;
    private static final String BUNDLED = "stories-q8_0.gguf";

    /** The coordinator needs some steps to learn the distance, and the compilers need some too. */
    private static final int WARM_UP_TOKENS = 32;

    private static final List<String> PROMPTS = List.of(
            "Once upon a time",
            "One morning, an old fisherman",
            "The children found a key in the garden.",
            "It was raining, and the little dog",
            "Far away, in a village by the sea,");

    private final ServingCommand.Settings settings;
    private final Report report;
    private final Consumer<String> progress;

    /** @param batches that passed the first stage */
    private record Run(List<Client.Answer> answers, double batches) {
        List<String> texts() {
            return answers.stream().map(Client.Answer::text).toList();
        }

        /** From the request on, so that the first token's round trip counts. */
        double seconds() {
            return answers.stream()
                    .mapToDouble(
                            answer -> (answer.tokenNanos()[answer.tokenNanos().length - 1] - answer.askedNanos()) / 1e9)
                    .sum();
        }

        double rate() {
            return answers.stream().mapToInt(Client.Answer::tokens).sum() / seconds();
        }
    }

    Distance(ServingCommand.Settings settings, Report report, Consumer<String> progress) {
        this.settings = settings;
        this.report = report;
        this.progress = progress;
    }

    /** A copy that goes when the process ends. */
    static Path bundledModel() throws IOException {
        Path file = temporary(BUNDLED);
        try (InputStream bytes = Distance.class.getResourceAsStream("/models/" + BUNDLED)) {
            Files.copy(Objects.requireNonNull(bytes, "the bundled model is not on the class path"), file);
        }
        return file;
    }

    private static Path temporary(String name) throws IOException {
        Path folder = Files.createTempDirectory("shoal-bench-distance-");
        folder.toFile().deleteOnExit();
        folder.resolve(name).toFile().deleteOnExit();
        return folder.resolve(name);
    }

    /** @param named the draft model; null for the model's Q4_0 form */
    void measure(@Nullable Path named) throws IOException, InterruptedException {
        Path draft = named != null ? named : temporary("draft-q4_0.gguf");
        if (named == null) {
            ModelQuantizer.quantise(
                    settings.model(), draft, new ModelQuantizer.Request(FileType.of("Q4_0"), false, true, 1), _ -> {});
        }
        report.setting("round trip, ms", ROUND_TRIP_MILLIS).setting("draft model", String.valueOf(draft.getFileName()));
        List<String> expected = run("side by side, for the text", 0, List.of()).texts();
        tell("lookup in the text so far", run("far apart", ROUND_TRIP_MILLIS, List.of()), expected);
        double tokens = tell(
                "a draft model",
                run("far apart with a draft model", ROUND_TRIP_MILLIS, List.of("coordinator.draft=" + draft)),
                expected);
        report.ratio("distance: tokens a round trip with a draft model", tokens, AIM);
    }

    private Run run(String what, int roundTripMillis, List<String> keys) throws IOException, InterruptedException {
        progress.accept("distance: " + what + " …");
        List<String> all = Stream.concat(keys.stream(), Stream.of("compute.threads=" + settings.threads()))
                .toList();
        try (var homes = new Homes(roundTripMillis);
                var swarm = new Swarm(settings, Swarm.Shape.of(2), homes, all);
                var client = new Client(swarm.api())) {
            client.ask("There was a", Math.min(WARM_UP_TOKENS, settings.tokens()));
            Work before = client.work();
            var answers = new ArrayList<Client.Answer>();
            for (int round = 0; round < settings.rounds(); round++) {
                Client.Answer answer = client.ask(PROMPTS.get(round % PROMPTS.size()), settings.tokens());
                if (!answer.error().isEmpty() || answer.tokenNanos().length == 0) {
                    throw new IOException("an answer broke: " + answer.error());
                }
                answers.add(answer);
            }
            return new Run(answers, client.work().batchesSince(before));
        }
    }

    /** Returns the tokens a round trip. */
    private double tell(String guesser, Run run, List<String> expected) {
        double roundTrips = run.seconds() * 1000 / ROUND_TRIP_MILLIS;
        double firstMillis = 1000
                * run.answers().stream()
                        .mapToDouble(Client.Answer::firstTokenSeconds)
                        .min()
                        .orElseThrow();
        double tokens = run.rate() * ROUND_TRIP_MILLIS / 1000;
        report.row(
                "what",
                "distance, guessed by " + guesser,
                "tokens/s",
                run.rate(),
                "tokens a round trip",
                tokens,
                "micro-batches on their way",
                run.batches() / roundTrips,
                "quickest first token, ms",
                firstMillis);
        if (firstMillis < ROUND_TRIP_MILLIS) {
            report.fail("a first token came in less than a round trip, so the stages were not far apart");
        }
        if (!run.texts().equals(expected)) {
            report.fail("with " + guesser + " the text is not that of the stages side by side");
        }
        return tokens;
    }
}
