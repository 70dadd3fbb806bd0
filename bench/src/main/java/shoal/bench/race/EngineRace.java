package shoal.bench.race;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.DoubleSummaryStatistics;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.StringJoiner;
import java.util.function.Consumer;
import shoal.bench.report.Report;
import shoal.bench.report.Spread;
import shoal.engine.model.CacheSetting;

/** Lets Shoal and its peers take turns on one model after another, and writes rows, ratios and their ranges to a report. */
final class EngineRace {
    static final String LLAMA_CPP = "llama.cpp";

    /** A small model generates its tokens before the JIT compiler is done, so the warm-up goes by time. */
    private static final long WARM_UP_NANOS = 4_000_000_000L;

    private static final int MOST_WARM_UPS = 20;
    private static final int WARM_UP_PROMPT = 128;
    private static final double AIM_OF_BANDWIDTH = 0.85;

    /** What all races of a run share; prompt and generate count tokens. */
    record Settings(
            List<String> kernels,
            List<CacheSetting> caches,
            List<LlamaBench> rivals,
            int prompt,
            int generate,
            int rounds) {}

    /** What is timed. */
    private enum Phase {
        PROMPT("prompt"),
        GENERATION("generation"),
        DEEP("generation at depth"),
        DEEP_PROMPT("prompt at depth");

        private final String label;

        Phase(String label) {
            this.label = label;
        }
    }

    /** One contestant's tokens a second, round by round; NaN where there is no figure. */
    private record Runs(Map<Phase, List<Double>> rates, List<Double> shares, List<Double> bandwidths) {
        Runs() {
            this(new EnumMap<>(Phase.class), new ArrayList<>(), new ArrayList<>());
        }

        void add(LlamaBench.Rates shallow, LlamaBench.Rates deep) {
            of(Phase.PROMPT).add(shallow.prefill());
            of(Phase.GENERATION).add(shallow.decode());
            of(Phase.DEEP).add(deep.decode());
            of(Phase.DEEP_PROMPT).add(deep.prefill());
        }

        List<Double> of(Phase phase) {
            return rates.computeIfAbsent(phase, _ -> new ArrayList<>());
        }
    }

    private final Settings settings;
    private final Report report;
    private final Consumer<String> progress;
    private final Map<Phase, DoubleSummaryStatistics> ranges = new EnumMap<>(Phase.class);

    EngineRace(Settings settings, Report report, Consumer<String> progress) {
        this.settings = settings;
        this.report = report;
        this.progress = progress;
    }

    /** @param depth prompt and generation are also timed behind so many tokens; 0 leaves that out */
    void run(RacedModel model, int threads, int depth) throws IOException, InterruptedException {
        String race = model.name() + ", " + threads + " threads";
        var ours = new LinkedHashMap<ShoalSide, Runs>();
        var theirs = new LinkedHashMap<String, Runs>();
        try {
            for (String kernels : settings.kernels()) {
                for (CacheSetting cache : settings.caches()) {
                    ShoalSide side = ShoalSide.start(
                            model.file(),
                            kernels,
                            threads,
                            depth + Math.max(settings.prompt(), settings.generate()),
                            cache);
                    if (ours.keySet().stream().anyMatch(other -> other.kernels().equals(side.kernels()))) {
                        side.close(); // auto is one of the others
                        continue;
                    }
                    ours.put(side, new Runs());
                    progress.accept(race + ": shoal " + side.kernels() + " warms up …");
                    warmUp(side, model);
                }
            }
            ShoalSide first = ours.firstEntry().getKey();
            double inCache = first.kernels().startsWith("native") ? overMemory(first, model, threads) : Double.NaN;
            for (int round = 1; round <= settings.rounds(); round++) {
                progress.accept(race + ": round " + round + " of " + settings.rounds() + " …");
                for (Map.Entry<ShoalSide, Runs> each : ours.entrySet()) {
                    takeTurn(each.getKey(), model, depth, each.getValue());
                }
                for (LlamaBench rival : settings.rivals()) {
                    Runs runs = theirs.computeIfAbsent(rival.name(), _ -> new Runs());
                    try {
                        takeTurn(rival, model, threads, depth, runs);
                    } catch (IOException failure) {
                        report.rivalFailed(race, race + ": " + rival.name() + " failed: " + failure.getMessage());
                        runs.add(LlamaBench.Rates.NONE, LlamaBench.Rates.NONE);
                    }
                }
            }
            Runs firstRuns = ours.firstEntry().getValue();
            ours.forEach((side, runs) -> row(
                    model,
                    threads,
                    "shoal " + side.kernels(),
                    runs,
                    "of read bandwidth",
                    median(runs.shares()),
                    "read GB/s",
                    median(runs.bandwidths()) / 1e9,
                    "from the cache",
                    side == first ? inCache * median(runs.of(Phase.GENERATION)) : Double.NaN,
                    "load s",
                    side.loadSeconds()));
            theirs.forEach((name, runs) -> row(model, threads, name, runs, lead(firstRuns, runs)));
            ours.forEach((side, runs) -> ratios(race, model, side, runs, theirs, side == first));
            ours.forEach((side, runs) -> {
                if (side != first) {
                    report.note(race + ", shoal " + first.kernels() + " over " + side.kernels() + ": "
                            + describeLead(firstRuns, runs));
                }
            });
            report.ratio(
                    race + ", shoal " + first.kernels() + ": share of read bandwidth in generation",
                    Spread.of(firstRuns.shares()),
                    AIM_OF_BANDWIDTH);
            report.setting(race + ": share of the file in pages of 2 MiB", first.ask("large-pages"));
        } finally {
            ours.keySet().forEach(ShoalSide::close);
        }
    }

    /** Adds the headline: the lowest and the highest ratio of the first kernels over all races. */
    void summarise() {
        ranges.forEach((phase, range) -> report.note(String.format(
                Locale.ROOT,
                "%s in %d race(s): %.2f to %.2f ×",
                phase.label,
                range.getCount(),
                range.getMin(),
                range.getMax())));
    }

    private void warmUp(ShoalSide side, RacedModel model) throws IOException {
        String prefill = "prefill " + Math.min(WARM_UP_PROMPT, settings.prompt());
        side.ask("read");
        side.ask(prefill);
        long begun = System.nanoTime();
        for (int i = 0; i == 0 || (i < MOST_WARM_UPS && System.nanoTime() - begun < WARM_UP_NANOS); i++) {
            side.ask(share(model));
        }
        side.ask(prefill);
    }

    private String share(RacedModel model) {
        return "share " + settings.generate() + " " + model.bytesPerToken();
    }

    /** How many times as fast decode is with the weights in the processor's cache, from short turns. */
    private double overMemory(ShoalSide side, RacedModel model, int threads) throws IOException {
        String decode = "decode " + Math.ceilDiv(settings.generate(), 8);
        try (ShoalSide cached = ShoalSide.start(
                model.file(),
                CachedWeights.NAME,
                threads,
                settings.generate(),
                settings.caches().getFirst())) {
            long begun = System.nanoTime();
            for (int i = 0; i < 8 * MOST_WARM_UPS && System.nanoTime() - begun < WARM_UP_NANOS; i++) {
                cached.ask(decode);
            }
            var ratios = new ArrayList<Double>();
            for (int i = 0; i < 7; i++) {
                ratios.add(cached.ask(decode) / side.ask(decode));
            }
            return median(ratios);
        } catch (IOException failure) {
            report.note(model.name() + " has no rate with the weights in the cache: " + failure.getMessage());
            return Double.NaN;
        }
    }

    private void takeTurn(ShoalSide side, RacedModel model, int depth, Runs runs) throws IOException {
        side.ask("read");
        double prompt = side.ask("prefill " + settings.prompt());
        runs.shares().add(side.ask(share(model)));
        runs.bandwidths().add(side.ask("bandwidth"));
        LlamaBench.Rates deep = depth == 0
                ? LlamaBench.Rates.NONE
                : new LlamaBench.Rates(
                        side.ask("prefill " + settings.prompt() + " " + depth),
                        side.ask("decode " + settings.generate() + " " + depth),
                        depth);
        runs.add(new LlamaBench.Rates(prompt, side.ask("decode " + settings.generate()), 0), deep);
    }

    private static String describeLead(Runs ours, Runs theirs) {
        var text = new StringJoiner(", ");
        for (Phase phase : Phase.values()) {
            double ratio = ratio(ours.of(phase), List.of(theirs.of(phase)));
            if (!Double.isNaN(ratio)) {
                text.add(String.format(Locale.ROOT, "%s %.2f ×", phase.label, ratio));
            }
        }
        return text.toString();
    }

    /** The cells of our rates over one peer's. */
    private static Object[] lead(Runs ours, Runs theirs) {
        var cells = new ArrayList<Object>();
        for (Phase phase : Phase.values()) {
            double ratio = ratio(ours.of(phase), List.of(theirs.of(phase)));
            if (!Double.isNaN(ratio)) {
                cells.addAll(List.of("lead: " + phase.label, ratio));
            }
        }
        return cells.toArray();
    }

    private void takeTurn(LlamaBench rival, RacedModel model, int threads, int depth, Runs runs)
            throws IOException, InterruptedException {
        LlamaBench.Rates rates = rival.run(model.file(), threads, settings.prompt(), settings.generate(), 0);
        LlamaBench.Rates deep = LlamaBench.Rates.NONE;
        if (depth > 0 && rates.depth() == LlamaBench.NO_DEPTH) {
            deep = rival.behind(model.file(), threads, settings.prompt(), settings.generate(), depth);
        } else if (depth > 0) {
            deep = rival.run(model.file(), threads, settings.prompt(), settings.generate(), depth);
        }
        if (depth > 0 && Double.isNaN(deep.prefill()) && runs.of(Phase.DEEP).isEmpty()) {
            report.note(model.name() + ": " + rival.name()
                    + " timed no prompt at depth, which needs llama-sweep-bench beside it");
        }
        runs.add(rates, deep);
    }

    private void row(RacedModel model, int threads, String engine, Runs runs, Object... more) {
        var cells = new ArrayList<Object>(List.of("model", model.name(), "threads", threads, "engine", engine));
        cells.addAll(List.of(
                "prompt tokens/s",
                median(runs.of(Phase.PROMPT)),
                "generated tokens/s",
                median(runs.of(Phase.GENERATION))));
        if (!Double.isNaN(median(runs.of(Phase.DEEP)))) {
            cells.addAll(List.of(
                    "at depth", median(runs.of(Phase.DEEP)), "prompt at depth", median(runs.of(Phase.DEEP_PROMPT))));
        }
        cells.addAll(List.of(more));
        report.row(cells.toArray());
    }

    private void ratios(
            String race, RacedModel model, ShoalSide side, Runs runs, Map<String, Runs> theirs, boolean inHeadline) {
        boolean fast = !side.kernels().contains("vector");
        Runs equal =
                fast ? null : theirs.get(LLAMA_CPP); // The Vector API alone is to keep up with this one, not to win.
        Collection<Runs> others = equal == null ? theirs.values() : List.of(equal);
        String what =
                race + ", shoal " + side.kernels() + " over " + (equal == null ? "the fastest peer" : LLAMA_CPP) + ": ";
        for (Phase phase : Phase.values()) {
            double ratio = ratio(
                    runs.of(phase),
                    others.stream().map(other -> other.of(phase)).toList());
            if (!Double.isNaN(ratio)) {
                report.ratio(
                        what + phase.label,
                        ratio,
                        fast ? model.aim(phase == Phase.PROMPT || phase == Phase.DEEP_PROMPT) : 1.0);
                if (inHeadline) {
                    ranges.computeIfAbsent(phase, _ -> new DoubleSummaryStatistics())
                            .accept(ratio);
                }
            }
        }
    }

    /** Median over rounds of ours over the fastest of the others in the same round. */
    static double ratio(List<Double> ours, List<List<Double>> others) {
        var ratios = new ArrayList<Double>();
        for (int round = 0; round < ours.size(); round++) {
            int at = round;
            double fastest = others.stream()
                    .mapToDouble(each -> each.get(at))
                    .filter(Double::isFinite)
                    .max()
                    .orElse(Double.NaN);
            ratios.add(ours.get(round) / fastest);
        }
        return median(ratios);
    }

    /** Of those that are numbers; NaN if none is. */
    static double median(List<Double> values) {
        double[] sorted = values.stream()
                .mapToDouble(Double::doubleValue)
                .filter(Double::isFinite)
                .sorted()
                .toArray();
        int middle = sorted.length / 2;
        return sorted.length == 0
                ? Double.NaN
                : sorted.length % 2 == 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2;
    }
}
