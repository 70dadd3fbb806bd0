package shoal.bench.serving;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import shoal.bench.report.Report;

/**
 * An agent's conversation on nodes with the shipped profile: short answers beside its long first turn, its second turn, a changed line in
 * its middle, and a request right after it is cancelled. The long prompt is prefilled only once, because that takes minutes.
 */
final class Fairness {
    private static final String LINE = "She went to the park and played with her friend.\n";
    private static final String OTHER_LINE = "He stayed at home.\n";

    /** Shares of the long prompt that are prefilled when a short answer is asked for. */
    private static final double[] DEPTHS = {0.05, 0.5, 0.9};

    /** The second turn is longer by this share. */
    private static final double TURN = 0.01;

    private static final double SPEED_AIM = 0.5;
    private static final double TURN_AIM = 10;

    private final ServingCommand.Settings settings;
    private final Report report;
    private final Consumer<String> progress;
    private int asked;

    Fairness(ServingCommand.Settings settings, Report report, Consumer<String> progress) {
        this.settings = settings.withThreads(Runtime.getRuntime().availableProcessors());
        this.report = report;
        this.progress = progress;
    }

    void measure(int promptTokens, int nodes) throws IOException, InterruptedException {
        report.setting("threads as shipped", settings.threads()).setting("nodes", nodes);
        progress.accept("fairness: starting the swarm …");
        try (var swarm = new ServingRoles(settings, ServingRoles.Shape.of(nodes), null, List.of());
                var client = new Client(swarm.api())) {
            int lineTokens = client.ask(LINE + LINE, 1).promptTokens()
                    - client.ask(LINE, 1).promptTokens();
            int lines = Math.ceilDiv(promptTokens, lineTokens);
            brief(client, settings.tokens()); // warms up the way from HTTP to the stages
            Client.Answer alone = brief(client, settings.tokens());
            gaps("a short answer alone", alone);
            double firstSeconds = firstTurn(client, LINE.repeat(lines), promptTokens, alone);
            gaps("a short answer alone, afterwards", brief(client, settings.tokens()));

            Client.Answer second = checked(client.ask(LINE.repeat(lines + (int) Math.ceil(TURN * lines)), 1));
            turn("second turn", second, second.firstTokenSeconds());
            report.ratio(
                    "first token: first turn over second turn", firstSeconds / second.firstTokenSeconds(), TURN_AIM);

            String changed = LINE.repeat(lines / 2) + OTHER_LINE;
            Client.Answer half = checked(client.ask(changed, 1));
            turn("its first half and a changed line", half, half.firstTokenSeconds());
            cancel(client, changed + LINE.repeat(lines / 2));
        }
    }

    /** @return seconds to its first token, without those in which short answers were decoded */
    private double firstTurn(Client client, String prompt, int promptTokens, Client.Answer alone)
            throws IOException, InterruptedException {
        double others = client.work().tokens().getFirst();
        Future<Client.Answer> prefill = client.askLater(prompt, 1);
        var beside = new ArrayList<Client.Answer>();
        for (double share : DEPTHS) {
            int depth = (int) (share * promptTokens);
            progress.accept("fairness: reading up to token " + depth + " …");
            awaitTokens(client, others + depth, prefill, 250);
            Client.Answer brief = brief(client, settings.tokens());
            if (prefill.isDone()) {
                report.note(
                        "The long prompt ended before the short answer at token " + depth + "; raise --long-prompt.");
                break;
            }
            others += brief.promptTokens() - brief.cachedTokens() + brief.tokens();
            gaps("a short answer beside token " + depth, brief);
            beside.add(brief);
        }
        Client.Answer first = checked(Client.await(prefill));
        double seconds = first.firstTokenSeconds() - decodingSeconds(beside);
        turn("first turn", first, seconds);
        beside.stream()
                .mapToDouble(Client.Answer::rate)
                .min()
                .ifPresent(rate -> report.ratio(
                        "tokens/s of a short answer: the slowest beside the long prompt over alone",
                        rate / alone.rate(),
                        SPEED_AIM));
        return seconds;
    }

    private static double decodingSeconds(List<Client.Answer> answers) {
        return answers.stream()
                        .flatMapToDouble(answer -> Arrays.stream(answer.sortedGapsMillis()))
                        .sum()
                / 1000;
    }

    /** Cancels just after a part has begun, which is the worst moment. */
    private void cancel(Client client, String prompt) throws IOException, InterruptedException {
        Work before = client.work();
        Future<?> prefill = client.askUnread(prompt);
        awaitTokens(client, before.tokens().getFirst() + 1, prefill, 50);
        if (!prefill.cancel(true)) {
            report.note("The prompt ended before it could be cancelled; raise --long-prompt.");
            return;
        }
        Work then = client.work();
        Client.Answer next = brief(client, 1);
        turn("a short answer after a cancel", next, next.firstTokenSeconds());
        // One of the micro-batches is the short prompt itself.
        report.setting(
                "parts computed after the cancel", Math.round(client.work().batchesSince(then)) - 1);
    }

    /** Only the metrics tell how far a prompt is prefilled. */
    private static void awaitTokens(Client client, double tokens, Future<?> prefill, int pollMillis)
            throws IOException, InterruptedException {
        while (!prefill.isDone() && client.work().tokens().getFirst() < tokens) {
            Thread.sleep(pollMillis);
        }
    }

    private Client.Answer brief(Client client, int tokens) throws IOException, InterruptedException {
        return checked(client.ask("Chapter " + ++asked + ". Once upon a time", tokens));
    }

    private Client.Answer checked(Client.Answer answer) {
        if (!answer.error().isEmpty()) {
            report.fail("an answer broke: " + answer.error());
        } else if (answer.recoveries() > 0) {
            report.fail("the coordinator took a stage for lost, though none was killed");
        }
        return answer;
    }

    private void gaps(String what, Client.Answer answer) {
        double[] gaps = answer.sortedGapsMillis();
        if (gaps.length == 0) {
            report.fail(what + " ended after one token; take another --model");
            return;
        }
        report.row(
                "what",
                what,
                "first token s",
                answer.firstTokenSeconds(),
                "mean gap ms",
                1000 / answer.rate(),
                "p95 ms",
                gaps[gaps.length * 95 / 100]);
    }

    private void turn(String what, Client.Answer answer, double seconds) {
        report.row(
                "what",
                what,
                "first token s",
                seconds,
                "prompt",
                answer.promptTokens(),
                "cached",
                answer.cachedTokens());
    }
}
