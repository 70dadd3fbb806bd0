package shoal.bench.serving;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import shoal.bench.race.ShoalSide;
import shoal.bench.report.Report;

/** Two nodes on one machine as the shipped profiles run them, each with a thread per core, beside the bare engine and beside one node. */
final class AsShipped {
    private static final int USERS = 8;
    private static final int WARM_UP_ROUNDS = 8;
    private static final double FIRST_AIM = 0.7;
    private static final double WARM_AIM = 0.85;

    private final ServingCommand.Settings settings;
    private final Report report;
    private final Consumer<String> progress;
    private int asked;

    AsShipped(ServingCommand.Settings settings, Report report, Consumer<String> progress) {
        this.settings = settings.withThreads(Runtime.getRuntime().availableProcessors());
        this.report = report;
        this.progress = progress;
    }

    /** Something that is timed, in tokens a second. */
    private interface Rate {
        double measure() throws IOException, InterruptedException;
    }

    void measure() throws IOException, InterruptedException {
        report.setting("threads as shipped", settings.threads());
        progress.accept("shipped: warming up the engine and a swarm of one node …");
        try (var alone = ShoalSide.start(settings.model(), settings.kernels(), settings.threads(), settings.tokens());
                var oneNode = new ServingRoles(settings, ServingRoles.Shape.of(1), null, List.of());
                var one = new Client(oneNode.api())) {
            Rate engine = () -> alone.ask("decode " + settings.tokens());
            warmUp(one);
            var engineRates = new ArrayList<Double>();
            for (int round = 0; round < 2 * WARM_UP_ROUNDS; round++) {
                engineRates.add(engine.measure());
            }
            // The engine has its turn before the swarm starts, whose compilers would slow it down.
            double engineRate = Throughput.median(engineRates.subList(WARM_UP_ROUNDS, engineRates.size()));
            progress.accept("shipped: starting two nodes …");
            try (var twoNodes = new ServingRoles(settings, ServingRoles.Shape.of(2), null, List.of());
                    var two = new Client(twoNodes.api())) {
                compare("first answer after ready", () -> rate(two, 1), "the engine", () -> engineRate, 1, FIRST_AIM);
                warmUp(two);
                compare("one answer", () -> rate(two, 1), "the engine", engine, settings.rounds(), WARM_AIM);
                compare(
                        USERS + " at once",
                        () -> rate(two, USERS),
                        "one node",
                        () -> rate(one, USERS),
                        settings.rounds(),
                        WARM_AIM);
            }
        }
    }

    private void warmUp(Client client) throws IOException, InterruptedException {
        for (int round = 0; round < WARM_UP_ROUNDS; round++) {
            rate(client, USERS);
            rate(client, 1);
        }
    }

    private void compare(String what, Rate twoNodes, String other, Rate otherRate, int rounds, double aim)
            throws IOException, InterruptedException {
        progress.accept("shipped: " + what + " …");
        var ours = new ArrayList<Double>();
        var theirs = new ArrayList<Double>();
        var ratios = new ArrayList<Double>();
        for (int round = 0; round < rounds; round++) {
            ours.add(twoNodes.measure());
            theirs.add(otherRate.measure());
            ratios.add(ours.getLast() / theirs.getLast());
        }
        report.row("what", "as shipped, " + what + ", two nodes", "tokens/s", Throughput.median(ours));
        report.row("what", "as shipped, " + what + ", " + other, "tokens/s", Throughput.median(theirs));
        report.ratio("as shipped, " + what + ": two nodes over " + other, Throughput.median(ratios), aim);
    }

    /** The prompts differ, so that none is in the prefix cache, and begin a story, so that a trained model does not stop early. */
    private double rate(Client client, int users) throws IOException, InterruptedException {
        List<String> prompts = IntStream.range(0, users)
                .mapToObj(_ -> "Chapter " + ++asked + ". Once upon a time")
                .toList();
        List<Client.Answer> answers = client.askAll(prompts, settings.tokens(), _ -> {});
        answers.stream()
                .filter(answer -> !answer.error().isEmpty())
                .forEach(answer -> report.fail("an answer broke: " + answer.error()));
        return Client.Answer.rateTogether(answers);
    }
}
