package shoal.bench.serving;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bench.race.ShoalSide;
import shoal.bench.report.Report;

/** Two stages beside one process: one answer, a long prompt, and many answers at once. The side that is not measured waits and takes no core. */
final class Throughput {
    private static final int STAGES = 2;
    private static final int USERS = 8;

    /** A vocabulary without these words cuts them. */
    private static final int MOST_TOKENS_A_WORD = 4;

    /** Of a core that compilers take in all of the swarm's processes, once these are warm. */
    private static final double COMPILING = 0.04;

    /** It is warmed up for so long at most. */
    private static final long WARM_UP_NANOS = 150_000_000_000L;

    private static final long SETTLING_MILLIS = 8_000;

    private static final double DECODE_AIM = 0.95;
    private static final double PREFILL_AIM = 0.9;
    private static final double USERS_AIM = 1.9;
    private static final double BUSY_AIM = 0.85;

    private final ServingCommand.Settings settings;
    private final Report report;
    private final Consumer<String> progress;
    private int asked;

    Throughput(ServingCommand.Settings settings, Report report, Consumer<String> progress) {
        this.settings = settings;
        this.report = report;
        this.progress = progress;
    }

    void measure(Set<String> parts) throws IOException, InterruptedException {
        progress.accept("starting one process, and a swarm of two nodes …");
        try (var alone = ShoalSide.start(
                        settings.model(),
                        settings.kernels(),
                        settings.threads(),
                        Math.max(MOST_TOKENS_A_WORD * settings.prompt(), settings.tokens()) + 64);
                var swarm = new ServingRoles(settings, ServingRoles.Shape.of(STAGES), null, List.of());
                var client = new Client(swarm.api())) {
            report.setting("kernels", alone.kernels());
            warmUp(alone, swarm, client);
            if (parts.contains("decode")) {
                decode(alone, client);
            }
            if (parts.contains("prefill")) {
                prefill(alone, client);
            }
            if (parts.contains("users")) {
                users(swarm, client);
            }
        }
    }

    /** Until the JVMs' compilers have seen all that will be measured, and rest; then fetched weights are to settle. */
    private void warmUp(ShoalSide alone, ServingRoles swarm, Client client) throws IOException, InterruptedException {
        progress.accept("warming up …");
        alone.ask("prefill " + settings.prompt());
        alone.ask("decode " + settings.tokens());
        long begun = System.nanoTime();
        double compiling;
        do {
            double before = swarm.compilingSeconds();
            long round = System.nanoTime();
            client.ask(prompt(settings.prompt()), settings.tokens());
            client.askAll(prompts(), settings.tokens(), _ -> {});
            compiling = (swarm.compilingSeconds() - before) * 1e9 / (System.nanoTime() - round);
        } while (compiling > COMPILING && System.nanoTime() - begun < WARM_UP_NANOS);
        progress.accept(String.format(
                Locale.ROOT,
                "warm after %.0f s; compilers take %.2f of a core",
                (System.nanoTime() - begun) / 1e9,
                compiling));
        Thread.sleep(SETTLING_MILLIS);
    }

    /** A text of about so many tokens that no stage has seen before. */
    private String prompt(int tokens) {
        var text = new StringBuilder("Number ").append(++asked).append(':');
        for (int i = 0; i < tokens; i++) {
            text.append(i % 4 == 0 ? " once" : i % 4 == 1 ? " upon" : i % 4 == 2 ? " a" : " time");
        }
        return text.toString();
    }

    private void decode(ShoalSide alone, Client client) throws IOException, InterruptedException {
        var ours = new ArrayList<Double>();
        var theirs = new ArrayList<Double>();
        var ratios = new ArrayList<Double>();
        for (int round = 0; round < settings.rounds(); round++) {
            progress.accept("decode: round " + (round + 1) + " of " + settings.rounds() + " …");
            double one = alone.ask("decode " + settings.tokens());
            Client.Answer two = checked(client.ask(prompt(8), settings.tokens()));
            ours.add(two.rate());
            theirs.add(one);
            ratios.add(two.rate() / one);
        }
        report.row("what", "decode, one process", "tokens/s", median(theirs));
        report.row("what", "decode, two stages", "tokens/s", median(ours));
        report.ratio("decode: two stages over one process", median(ratios), DECODE_AIM);
        progress.accept("decode: " + median(ratios) + " of one process");
    }

    private Client.Answer checked(Client.Answer answer) {
        if (!answer.error().isEmpty()) {
            report.fail("an answer broke: " + answer.error());
        }
        return answer;
    }

    /** Perfect is half the time of one process, and one part of the prompt more for the second stage to begin. */
    private void prefill(ShoalSide alone, Client client) throws IOException, InterruptedException {
        var ratios = new ArrayList<Double>();
        var ours = new ArrayList<Double>();
        var theirs = new ArrayList<Double>();
        var parts = new ArrayList<Double>();
        var shares = new ArrayList<Double>();
        client.ask(prompt(settings.prompt()), 1); // the first one since the times of batches are known
        for (int round = 0; round < settings.rounds(); round++) {
            progress.accept("prefill: round " + (round + 1) + " of " + settings.rounds() + " …");
            Work before = client.work();
            Client.Answer answer = checked(client.ask(prompt(settings.prompt()), 1));
            double chunks = client.work().batchesSince(before);
            int tokens = answer.promptTokens();
            double one = alone.ask("prefill " + tokens);
            double two = tokens / answer.firstTokenSeconds();
            parts.add(chunks);
            shares.add(two / one / STAGES * (chunks + STAGES - 1) / chunks);
            ours.add(two);
            theirs.add(one);
            ratios.add(two / one / STAGES);
            progress.accept(String.format(
                    Locale.ROOT, "prefill: %d tokens in %.0f parts, %.0f and %.0f tokens/s", tokens, chunks, two, one));
        }
        progress.accept("prefill: " + median(ratios) + " of twice one process");
        report.row("what", "prompt, one process", "tokens/s", median(theirs));
        report.row("what", "prompt, two stages, to the first token", "tokens/s", median(ours));
        report.ratio(
                "prompt: two stages over twice one process, of C/(C+1) with C = " + (int) median(parts) + " chunks",
                median(shares),
                PREFILL_AIM);
    }

    private void users(ServingRoles swarm, Client client) throws IOException, InterruptedException {
        var ratios = new ArrayList<Double>();
        var one = new ArrayList<Double>();
        var many = new ArrayList<Double>();
        var busy = new ArrayList<Double>();
        var processor = new ArrayList<Double>();
        client.askAll(prompts(), settings.tokens(), _ -> {});
        for (int round = 0; round < settings.rounds(); round++) {
            progress.accept("users: round " + (round + 1) + " of " + settings.rounds() + " …");
            Client.Answer single = checked(client.ask(prompt(8), settings.tokens()));
            var together = new Together(swarm, client, settings.tokens());
            List<Client.Answer> all = client.askAll(prompts(), settings.tokens(), together::heard);
            all.forEach(this::checked);
            double rate = Client.Answer.rateTogether(all);
            one.add(single.rate());
            many.add(rate);
            ratios.add(rate / single.rate());
            busy.add(together.atWork());
            processor.add(together.ofProcessor());
        }
        progress.accept("users: " + median(ratios) + " of one answer, busy " + median(busy));
        report.row("what", "one answer on two stages", "tokens/s", median(one));
        report.row("what", USERS + " answers at once on two stages, all together", "tokens/s", median(many));
        report.ratio(USERS + " answers at once over one, on two stages", median(ratios), USERS_AIM);
        report.ratio(
                "time that the idler stage is at work, of the time of " + USERS + " answers", median(busy), BUSY_AIM);
        if (Double.isNaN(median(processor))) {
            report.note("this system does not tell how much processor time a thread takes");
        } else {
            report.note(String.format(
                    Locale.ROOT,
                    "of that time its computing thread had a processor for %.2f: the rest of it other threads had the cores",
                    median(processor)));
        }
    }

    private List<String> prompts() {
        return IntStream.range(0, USERS).mapToObj(_ -> prompt(8)).toList();
    }

    /**
     * How busy the stages are while all answers are under way: from the last one's first token until the first one has nine tenths of its
     * tokens.
     */
    private static final class Together {
        private final ServingRoles swarm;
        private final Client client;
        private final int enough;
        private int begun;
        private @Nullable Look before;
        private @Nullable Look after;

        /** @param computed processor time of each stage's computing thread, in seconds */
        private record Look(long nanos, double[] computed, Work work) {}

        Together(ServingRoles swarm, Client client, int tokens) {
            this.swarm = swarm;
            this.client = client;
            this.enough = tokens * 9 / 10;
        }

        /** @param number of a token in its answer, from 0 */
        synchronized void heard(int number) {
            if (number == 0 && ++begun == USERS) {
                before = look();
            } else if (number >= enough && begun == USERS && after == null) {
                after = look();
            }
        }

        private Look look() {
            try {
                Work work = client.work();
                double[] computed = swarm.nodes().stream()
                        .mapToDouble(node -> ComputeTime.seconds(node.pid(), "compute"))
                        .toArray();
                return new Look(System.nanoTime(), computed, work);
            } catch (IOException unanswered) {
                throw new UncheckedIOException(unanswered);
            } catch (InterruptedException interrupted) {
                throw new IllegalStateException(interrupted);
            }
        }

        /** Of the time, the share in which the idlest stage was at work on a micro-batch; NaN if it was not seen. */
        synchronized double atWork() {
            return idlest(look -> look.work.busySeconds().stream()
                    .mapToDouble(Double::doubleValue)
                    .toArray());
        }

        /** Of the time, what the idlest stage's computing thread had of a processor; NaN if the system does not tell. */
        synchronized double ofProcessor() {
            return idlest(Look::computed);
        }

        private double idlest(Function<Look, double[]> seconds) {
            Look first = before;
            Look last = after;
            if (first == null || last == null) {
                return Double.NaN;
            }
            double[] then = seconds.apply(first);
            double[] now = seconds.apply(last);
            return IntStream.range(0, Math.min(then.length, now.length))
                    .mapToDouble(stage -> (now[stage] - then[stage]) * 1e9 / (last.nanos - first.nanos))
                    .min()
                    .orElse(Double.NaN);
        }
    }

    /** Of those that are numbers. */
    static double median(List<Double> values) {
        double[] sorted = values.stream()
                .mapToDouble(Double::doubleValue)
                .filter(Double::isFinite)
                .sorted()
                .toArray();
        return sorted.length == 0
                ? Double.NaN
                : Arrays.stream(sorted)
                        .skip((sorted.length - 1) / 2)
                        .findFirst()
                        .orElseThrow();
    }
}
