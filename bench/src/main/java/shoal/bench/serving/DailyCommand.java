package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.bench.race.ShoalSide;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.bench.report.Spread;
import shoal.codec.base.Bounds;

/** Races {@code shoal up} against {@code ollama serve} in what a person meets each day: the start, the first answers, memory, and rest. */
@Command(
        name = "daily",
        description =
                "shoal up beside ollama serve, with one file and default settings: start, answers, memory and idle use. Linux only.")
public final class DailyCommand extends ModelFileCommand {
    private static final int TOKENS = 48;
    private static final int LATER_ANSWERS = 6;
    private static final int AT_ONCE = 4;
    private static final double AIM_OF_ENGINE = 0.95;
    private static final Duration WINDOW = Duration.ofSeconds(20);

    @Mixin
    private final OllamaOption ollama = new OllamaOption();

    @Option(
            names = "--rounds",
            defaultValue = "3",
            paramLabel = "N",
            description = "Starts of each, in turns (default: ${DEFAULT-VALUE}).")
    private int rounds;

    @Option(
            names = "--rest",
            defaultValue = "60",
            paramLabel = "SECONDS",
            description = "How long after the last round's answers idle use is measured (default: ${DEFAULT-VALUE}).")
    private int restSeconds;

    @Option(
            names = "--warm",
            defaultValue = "20",
            paramLabel = "N",
            description = "Answers between the later ones and the warm ones (default: ${DEFAULT-VALUE}).")
    private int warmAnswers;

    private int asked;

    /** What one start has shown. */
    private record Round(
            double startSeconds,
            double firstRate,
            double laterRate,
            double megabytes,
            double threads,
            double togetherRate) {}

    @Override
    protected Report measure() throws IOException, InterruptedException {
        Bounds.requireRange("--rounds", rounds, 1, 100);
        Bounds.requireRange("--rest", restSeconds, 0, 3600);
        Bounds.requireRange("--warm", warmAnswers, 0, 1000);
        var report = new Report("daily", Machine.measured())
                .setting("model", String.valueOf(model.getFileName()))
                .setting("rounds", rounds);
        Path scratch = scratch();
        var sides = new LinkedHashMap<DailyServer.Launch, List<Round>>();
        sides.put(DailyServer.shoal(scratch, "up", model.toString(), "--no-port-mapping"), new ArrayList<>());
        if (ollama.program != null) {
            sides.put(DailyServer.ollama(ollama.program, model, scratch), new ArrayList<>());
        }
        var idle = new HashMap<DailyServer.Launch, Double>();
        // The first round only lets each hash the file, as it does once in its life.
        for (int round = 0; round <= rounds; round++) {
            for (DailyServer.Launch side : sides.keySet()) {
                progress("daily: " + side.name() + (round == 0 ? ", first start" : ", round " + round) + " …");
                try (var server = new DailyServer(side)) {
                    DailyServer.Answer first = server.firstAnswer(prompt(), round == 0 ? 2 : TOKENS);
                    if (round == 0) {
                        report.setting(side.name() + "'s first start, s", first.sinceStartSeconds());
                        continue;
                    }
                    sides.get(side)
                            .add(new Round(
                                    first.sinceStartSeconds(),
                                    first.rate(),
                                    laterRate(server),
                                    server.residentBytes() / 1e6,
                                    server.threads(),
                                    togetherRate(server)));
                    if (round == rounds) {
                        Thread.sleep(Duration.ofSeconds(restSeconds));
                        idle.put(side, server.percentOfACore(WINDOW));
                    }
                }
            }
        }
        sides.forEach((side, all) -> report.row(
                "what", side.name(),
                "start to first token, s", median(all, Round::startSeconds),
                "first answer, tokens/s", median(all, Round::firstRate),
                "later answers, tokens/s", median(all, Round::laterRate),
                "four at once, tokens/s", median(all, Round::togetherRate),
                "MB", median(all, Round::megabytes),
                "threads", Math.round(median(all, Round::threads)),
                "idle, % of a core", idle.getOrDefault(side, Double.NaN)));
        compare(report, List.copyOf(sides.values()));
        compareWithEngine(report, scratch);
        return report;
    }

    /** The prompts have about so many tokens. */
    private static double rateOf(ShoalSide engine) throws IOException {
        return engine.ask("decode " + TOKENS + " 20");
    }

    private double laterRate(DailyServer server) throws IOException {
        var rates = new ArrayList<Double>();
        for (int i = 0; i < LATER_ANSWERS; i++) {
            rates.add(server.answer(prompt(), TOKENS).rate());
        }
        return Spread.of(rates).median();
    }

    /** All tokens over the time from the first request to the last token. */
    private double togetherRate(DailyServer server) throws IOException, InterruptedException {
        var requests = new ArrayList<Callable<DailyServer.Answer>>();
        for (int i = 0; i < AT_ONCE; i++) {
            String prompt = prompt();
            requests.add(() -> server.answer(prompt, TOKENS));
        }
        long begun = System.nanoTime();
        try (ExecutorService clients = Executors.newVirtualThreadPerTaskExecutor()) {
            int tokens = 0;
            for (Future<DailyServer.Answer> answer : clients.invokeAll(requests)) {
                tokens += answer.get().tokens();
            }
            return tokens * 1e9 / (System.nanoTime() - begun);
        } catch (ExecutionException failure) {
            throw new IOException(String.valueOf(failure.getCause()), failure);
        }
    }

    /** In a start of its own without drafts, which the engine has not either. They take turns: at once, and when the JIT compilers are done. */
    private void compareWithEngine(Report report, Path scratch) throws IOException, InterruptedException {
        progress("daily: Shoal without drafts, beside its engine …");
        var plain = DailyServer.shoal(
                scratch,
                "up",
                model.toString(),
                "--no-port-mapping",
                "--set=coordinator.drafting=false",
                DailyServer.IN_TURNS);
        try (var engine = ShoalSide.start(model, "auto", Runtime.getRuntime().availableProcessors(), 2 * TOKENS)) {
            for (int i = 0; i < LATER_ANSWERS; i++) {
                rateOf(engine);
            }
            try (var server = new DailyServer(plain)) {
                server.firstAnswer(prompt(), TOKENS);
                report.ratio("later answers: Shoal over its engine", inTurns(server, engine), AIM_OF_ENGINE);
                for (int i = 0; i < warmAnswers; i++) {
                    server.answer(prompt(), TOKENS);
                }
                report.ratio("warm answers: Shoal over its engine", inTurns(server, engine), AIM_OF_ENGINE);
            }
        }
    }

    /** Each answer over the mean of the engine's turns before and after it. */
    private Spread inTurns(DailyServer server, ShoalSide engine) throws IOException {
        var ratios = new ArrayList<Double>();
        double before = rateOf(engine);
        for (int i = 0; i < LATER_ANSWERS; i++) {
            double answer = server.answer(prompt(), TOKENS).rate();
            double after = rateOf(engine);
            ratios.add(2 * answer / (before + after));
            before = after;
        }
        return Spread.of(ratios);
    }

    private void compare(Report report, List<List<Round>> sides) {
        List<Round> ours = sides.getFirst();
        if (sides.size() > 1) {
            List<Round> theirs = sides.getLast();
            report.ratio(
                    "start to first token: Ollama's time over Shoal's", pairs(theirs, ours, Round::startSeconds), null);
            report.ratio("first answer: Shoal over Ollama", pairs(ours, theirs, Round::firstRate), 1.0);
            report.ratio("later answers: Shoal over Ollama", pairs(ours, theirs, Round::laterRate), null);
            report.ratio("four at once: Shoal over Ollama", pairs(ours, theirs, Round::togetherRate), 3.0);
            report.ratio("memory: Ollama's over Shoal's", pairs(theirs, ours, Round::megabytes), 1.0);
        }
    }

    private static Spread pairs(List<Round> above, List<Round> below, ToDoubleFunction<Round> figure) {
        return Spread.of(IntStream.range(0, above.size())
                .mapToObj(i -> figure.applyAsDouble(above.get(i)) / figure.applyAsDouble(below.get(i)))
                .toList());
    }

    private static double median(List<Round> all, ToDoubleFunction<Round> figure) {
        return Spread.of(all.stream().map(figure::applyAsDouble).toList()).median();
    }

    private String prompt() {
        return DailyServer.prompt(++asked);
    }
}
