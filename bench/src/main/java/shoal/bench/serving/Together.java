package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongUnaryOperator;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bench.race.Dllama;
import shoal.bench.report.ProcessMemory;
import shoal.bench.report.Report;
import shoal.bench.report.Spread;

/**
 * Races a group of two nodes against one node with the threads of both, one node with the threads of either, and distributed-llama. A
 * rented machine's speed drifts within seconds, so the sides take many short turns, and each ratio is of two turns of one round.
 */
final class Together {
    private static final double ANSWER_AIM = 0.85;
    private static final double PROMPT_AIM = 0.9;
    private static final double RIVAL_AIM = 1.5;
    private static final double EXCHANGE_AIM_MILLIS = 0.1;

    /** A prompt's turn is long, so it has one round for so many of the answers'. */
    private static final int ROUNDS_TO_PROMPTS = 4;

    private static final int MOST_ATTEMPTS = 5;

    /** About as many as an answer's prompt has here. */
    private static final int SHORT_PROMPT = 8;

    /** Every vocabulary has ordinary tokens between these ids. */
    private static final int FIRST_ID = 32;

    private static final int END_ID = 256;

    private static final int WARM_UP_PROMPT = 128;
    /** Numbers the timed prompts, past those that warm up. */
    private static final int FIRST_TIMED = 1000;

    /** A single node warms up for at most so many seconds for each round. */
    private static final int NODE_WARM_UP = 1;

    /** A group has more code to compile, in two processes. */
    private static final int GROUP_WARM_UP = 3;

    /** Warm compilers take less than this share of a core. */
    private static final double COMPILING = 0.04;

    /** All nodes at rest take less than this share of a core. */
    private static final double RESTING = 0.25;

    private static final long FORMING_NANOS = TimeUnit.MINUTES.toNanos(5);
    private static final long SETTLING_NANOS = TimeUnit.SECONDS.toNanos(45);

    /** A node pauses for three seconds between two passes over its weights. */
    private static final long SETTLED_MILLIS = 4000;

    private final ServingCommand.Settings settings;
    private final Report report;
    private final Consumer<String> progress;
    private final String model;
    private final Random random = new Random(1);
    private final List<Double> exchangeMillis = new ArrayList<>();
    private @Nullable Dllama rival;
    private int asked;

    /** Why the group's last turn does not count; empty if it does. */
    private String unhelped = "";

    /** One turn of a side. It returns tokens a second. */
    private interface Turn {
        double take() throws IOException, InterruptedException;
    }

    /** Asks one side. */
    private interface Question {
        Client.Answer ask(Client client) throws IOException, InterruptedException;
    }

    /** One swarm and its rates, round by round. */
    private record Side(String name, ServingRoles swarm, Client client, List<Double> answers, List<Double> prompts) {
        Side(String name, ServingRoles swarm, Client client) {
            this(name, swarm, client, new ArrayList<>(), new ArrayList<>());
        }
    }

    Together(ServingCommand.Settings settings, Report report, Consumer<String> progress) {
        this.settings = settings;
        this.report = report;
        model = String.valueOf(settings.model().getFileName()).replaceFirst("\\.gguf$", "");
        this.progress = line -> progress.accept(model + ": " + line);
    }

    /** @param peer a folder with {@code dllama}, or null */
    void measure(@Nullable Path peer) throws IOException, InterruptedException {
        int threads = settings.threads();
        progress.accept("starting two single nodes, and a group of two …");
        try (Dllama other = peer == null ? null : prepare(peer);
                var narrow = ServingRoles.unsplit(settings.loggedAs(model + "-narrow"), 1);
                var wide =
                        ServingRoles.unsplit(settings.withThreads(2 * threads).loggedAs(model + "-wide"), 1);
                var group = ServingRoles.unsplit(settings.loggedAs(model + "-group"), 2);
                var toNarrow = new Client(narrow.api());
                var toWide = new Client(wide.api());
                var toGroup = new Client(group.api())) {
            rival = other;
            race(
                    new Side("one node of " + threads(threads), narrow, toNarrow),
                    new Side("one node of " + threads(2 * threads), wide, toWide),
                    new Side("group of two", group, toGroup));
        }
    }

    private @Nullable Dllama prepare(Path peer) {
        try {
            int context = Math.max(settings.prompt(), SHORT_PROMPT) + settings.tokens() + 1;
            var prepared = new Dllama(peer, settings.model(), settings.threads(), context);
            report.note(String.format(
                    Locale.ROOT,
                    "%s has %,d MB, of which a token reads %,d; %s's Q40 file has %,d MB, of which a token reads %,d",
                    model,
                    prepared.ours().fileBytes() / 1_000_000,
                    prepared.ours().tokenBytes() / 1_000_000,
                    Dllama.NAME,
                    prepared.theirs().fileBytes() / 1_000_000,
                    prepared.theirs().tokenBytes() / 1_000_000));
            return prepared;
        } catch (IOException failure) {
            rivalFailed(failure);
            return null;
        }
    }

    private void race(Side narrow, Side wide, Side group) throws IOException, InterruptedException {
        List<Side> sides = List.of(narrow, wide, group);
        awaitGroup(group.client());
        settle(sides);
        for (Side side : sides) {
            warmUp(side, side != narrow, (long) settings.rounds() * (side == group ? GROUP_WARM_UP : NODE_WARM_UP));
        }
        // How long warming up took must not change the prompts: after some, random weights write no text to time.
        asked = FIRST_TIMED;
        random.setSeed(FIRST_TIMED);
        compareProbabilities(sides);

        var rivalAnswers = new ArrayList<Double>();
        for (int round = 0; round < settings.rounds(); round++) {
            round("answer", round, sides, this::nextAnswer, rivalAnswers);
        }
        var rivalPrompts = new ArrayList<Double>();
        for (int round = 0; round < Math.ceilDiv(settings.rounds(), ROUNDS_TO_PROMPTS); round++) {
            round("prompt", round, List.of(wide, group), this::nextLongPrompt, rivalPrompts);
        }

        sides.forEach(side -> row("answer, " + side.name(), "tokens/s", side.answers()));
        row("answer, " + Dllama.NAME, "tokens/s", rivalAnswers);
        sides.forEach(side -> row("prompt, " + side.name(), "tokens/s", side.prompts()));
        row("prompt, " + Dllama.NAME, "tokens/s", rivalPrompts);
        row("exchange, p50", "ms", exchangeMillis);
        ratio("answer, group over " + wide.name(), group.answers(), wide.answers(), ANSWER_AIM);
        ratio("answer, group over " + narrow.name(), group.answers(), narrow.answers(), null);
        ratio("answer, group over " + Dllama.NAME, group.answers(), rivalAnswers, RIVAL_AIM);
        ratio("prompt, group over " + wide.name(), group.prompts(), wide.prompts(), PROMPT_AIM);
        ratio("prompt, group over " + Dllama.NAME, group.prompts(), rivalPrompts, null);
        report.ratio(
                model + ": " + EXCHANGE_AIM_MILLIS + " ms over an exchange's p50",
                EXCHANGE_AIM_MILLIS / Spread.of(exchangeMillis).median(),
                1);
        report.note(model + ": a token takes " + GroupStatus.of(group.client()).exchanges()
                + " exchanges, whose time includes the wait for the slower member");
    }

    /** Waits until the helper is linked. */
    private void awaitGroup(Client client) throws IOException, InterruptedException {
        long until = System.nanoTime() + FORMING_NANOS;
        for (var status = GroupStatus.of(client); !status.trouble().isEmpty(); status = GroupStatus.of(client)) {
            if (System.nanoTime() - until > 0) {
                throw new IOException("the two nodes formed no group: " + status.trouble() + ". See --logs DIR.");
            }
            TimeUnit.MILLISECONDS.sleep(1000);
        }
    }

    /** The helper loads all layers as a spare, and idle nodes move fetched weights to huge pages. This waits for both to end. */
    private void settle(List<Side> sides) throws InterruptedException {
        progress.accept("waiting for the nodes to come to rest …");
        long until = System.nanoTime() + SETTLING_NANOS;
        boolean busy;
        do {
            long huge = sum(sides, ProcessMemory::hugeFileBytes);
            long millis = sum(sides, Together::processorMillis);
            TimeUnit.MILLISECONDS.sleep(SETTLED_MILLIS);
            busy = sum(sides, ProcessMemory::hugeFileBytes) > huge
                    || sum(sides, Together::processorMillis) - millis > RESTING * SETTLED_MILLIS;
        } while (busy && System.nanoTime() - until < 0);
        sides.forEach(side -> progress.accept(side.name() + ": "
                + side.swarm().nodes().stream()
                        .map(node -> ProcessMemory.hugeFileBytes(node.pid()) / 1_000_000)
                        .toList()
                + " MB in huge pages"));
    }

    private static long sum(List<Side> sides, LongUnaryOperator ofProcess) {
        return sides.stream()
                .flatMap(side -> side.swarm().nodes().stream())
                .mapToLong(node -> ofProcess.applyAsLong(node.pid()))
                .sum();
    }

    private static long processorMillis(long processId) {
        return ProcessHandle.of(processId)
                .flatMap(process -> process.info().totalCpuDuration())
                .map(Duration::toMillis)
                .orElse(0L);
    }

    private void warmUp(Side side, boolean prompts, long mostSeconds) throws IOException, InterruptedException {
        long begun = System.nanoTime();
        double compiling;
        do {
            double before = side.swarm().compilingSeconds();
            long round = System.nanoTime();
            if (prompts) {
                side.client().ask(nextIds(Math.min(WARM_UP_PROMPT, settings.prompt())), 1);
            }
            side.client().ask(nextPrompt(), 2 * settings.tokens());
            compiling = (side.swarm().compilingSeconds() - before) * 1e9 / (System.nanoTime() - round);
        } while (compiling > COMPILING && System.nanoTime() - begun < TimeUnit.SECONDS.toNanos(mostSeconds));
        progress.accept(String.format(
                Locale.ROOT,
                "%s is warm after %.0f s; compilers take %.2f of a core",
                side.name(),
                (System.nanoTime() - begun) / 1e9,
                compiling));
    }

    /** Random weights may choose the same few tokens whatever the sums are, but their probabilities tell. */
    private void compareProbabilities(List<Side> sides) throws IOException, InterruptedException {
        String prompt = nextPrompt();
        var distinct = new HashSet<List<Double>>();
        for (Side side : sides) {
            distinct.add(side.client().logProbabilities(prompt, SHORT_PROMPT));
        }
        if (distinct.size() > 1) {
            report.fail(model + ": the sides give different log probabilities: " + distinct);
        }
    }

    private Question nextAnswer() {
        String prompt = nextPrompt();
        return client -> client.ask(prompt, settings.tokens());
    }

    private Question nextLongPrompt() {
        int[] prompt = nextIds(settings.prompt());
        return client -> client.ask(prompt, 1);
    }

    /** A leader drops a helper that is silent for a second, which a busy machine can cause. That round says nothing of a group, so it is run again. */
    private void round(String kind, int round, List<Side> sides, Supplier<Question> questions, List<Double> rivalRates)
            throws IOException, InterruptedException {
        int timed = rivalRates.size();
        for (int attempt = 1; ; attempt++) {
            unhelped = "";
            takeTurns(kind, round, sides, questions.get(), rivalRates);
            if (unhelped.isEmpty()) {
                return;
            } else if (attempt == MOST_ATTEMPTS) {
                report.fail(model + ": " + unhelped);
                return;
            }
            report.note(model + ": " + kind + " " + (round + 1) + " was run again, since " + unhelped);
            sides.forEach(side -> (kind.equals("answer") ? side.answers() : side.prompts()).removeLast());
            rivalRates.subList(timed, rivalRates.size()).clear();
            awaitGroup(sides.getLast().client());
        }
    }

    /** The group's turn lies between those of its two closest rivals, and every other round runs backwards. */
    private void takeTurns(String kind, int round, List<Side> sides, Question question, List<Double> rivalRates)
            throws IOException, InterruptedException {
        boolean answers = kind.equals("answer");
        var texts = new HashSet<String>();
        var turns = new ArrayList<Turn>();
        for (Side side : sides) {
            turns.add(() -> {
                Client.Answer answer = side == sides.getLast()
                        ? askGroup(side.client(), question, answers)
                        : question.ask(side.client());
                if (!answer.error().isEmpty()) {
                    report.fail(model + ": an answer broke: " + answer.error());
                }
                texts.add(answer.tokens() + " tokens, " + answer.text());
                double rate = answers
                        ? answer.rate()
                        : (answer.promptTokens() - answer.cachedTokens()) / answer.firstTokenSeconds();
                (answers ? side.answers() : side.prompts()).add(rate);
                return rate;
            });
        }
        // The rival's prompt takes longer than all other turns together.
        if (rival != null && (answers || round == 0)) {
            turns.add(() -> {
                rivalRates.add(askRival(answers));
                return rivalRates.getLast();
            });
        }
        var rates = new String[turns.size()];
        for (int i = 0; i < rates.length; i++) {
            int next = round % 2 == 0 ? i : rates.length - 1 - i;
            rates[next] = String.format(Locale.ROOT, "%.1f", turns.get(next).take());
        }
        progress.accept(kind + " " + (round + 1) + ": " + String.join(", ", rates) + " tokens/s");
        if (texts.size() > 1) {
            report.fail(model + ": the sides differ in " + kind + " " + (round + 1) + ": " + texts);
        }
    }

    /** A leader finishes alone what its helper does not, with the same tokens. Only their counts tell. */
    private Client.Answer askGroup(Client client, Question question, boolean singleTokens)
            throws IOException, InterruptedException {
        GroupStatus before = GroupStatus.of(client);
        Client.Answer answer = question.ask(client);
        GroupStatus after = GroupStatus.of(client);
        long computed = answer.promptTokens() - answer.cachedTokens() + answer.tokens() - 1;
        long alone = after.unhelpedSince(before, computed);
        if (alone > 0) {
            unhelped = ("the leader computed " + alone + " tokens of a turn without its helper " + after.trouble())
                    .strip();
        } else if (singleTokens) {
            exchangeMillis.add(after.exchangeMillis());
        }
        return answer;
    }

    /** Returns NaN if it fails, and then asks it no more. */
    private double askRival(boolean answers) throws InterruptedException {
        Dllama other = rival;
        try {
            return other == null
                    ? Double.NaN
                    : answers
                            ? other.turn(SHORT_PROMPT, settings.tokens()).answer()
                            : other.turn(settings.prompt(), 1).prompt();
        } catch (IOException failure) {
            rivalFailed(failure);
            rival = null;
            return Double.NaN;
        }
    }

    private void rivalFailed(IOException failure) {
        report.rivalFailed(model, model + ": " + Dllama.NAME + " gave no figure: " + failure.getMessage());
    }

    /** It begins a story, so that a trained model does not stop early. */
    private String nextPrompt() {
        return "Chapter " + ++asked + ". Once";
    }

    /** No prefix cache has these. */
    private int[] nextIds(int count) {
        return random.ints(count, FIRST_ID, END_ID).toArray();
    }

    private void row(String what, String unit, List<Double> values) {
        Spread spread = Spread.of(values);
        if (spread.samples() > 0) {
            report.row(
                    "model",
                    model,
                    "what",
                    what,
                    "median",
                    spread.median(),
                    "unit",
                    unit,
                    "lower quartile",
                    spread.lowerQuartile(),
                    "upper quartile",
                    spread.upperQuartile());
        }
    }

    private void ratio(String what, List<Double> ours, List<Double> theirs, @Nullable Double aim) {
        Spread spread = Spread.of(IntStream.range(0, theirs.size())
                .mapToObj(round -> ours.get(round) / theirs.get(round))
                .toList());
        if (!theirs.isEmpty()) {
            report.ratio(model + ": " + what, spread, aim);
        }
    }

    private static String threads(int count) {
        return count + (count == 1 ? " thread" : " threads");
    }
}
