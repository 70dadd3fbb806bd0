package shoal.bench.race;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.function.Consumer;
import shoal.bench.report.Report;
import shoal.engine.model.CacheSetting;

/**
 * Times whole steps of a few tokens, such as those that verify a draft. Shoal computes the logits of all tokens behind a short prompt.
 * A peer has less to do: its step is a prompt of that size, with the logits of the last token.
 *
 * @param sizes tokens in a step; 1 is among them
 */
record StepRace(
        SortedSet<Integer> sizes, List<LlamaBench> rivals, int rounds, Report report, Consumer<String> progress) {
    /** How often each size is timed in a round. */
    private static final int REPEATS = 3;

    private static final long WARM_UP_NANOS = 8_000_000_000L;
    private static final int MOST_WARM_UPS = 20;

    void run(RacedModel model, String kernels, CacheSetting cache, int threads, int depth)
            throws IOException, InterruptedException {
        if ((long) depth + sizes.last() > model.contextLength()) {
            throw new IllegalArgumentException(model.name() + " has a context of " + model.contextLength()
                    + " tokens. Lower --steps or --depth, so that they fit it together.");
        }
        try (ShoalSide side = ShoalSide.start(model.file(), kernels, threads, depth + sizes.last(), cache)) {
            String race = model.name() + ", " + threads + " threads, shoal " + side.kernels();
            progress.accept(race + " warms up …");
            long begun = System.nanoTime();
            for (int i = 0; i < MOST_WARM_UPS && System.nanoTime() - begun < WARM_UP_NANOS; i++) {
                ourTurn(side, depth);
            }
            var ours = new ArrayList<Map<Integer, Double>>();
            var theirs = new ArrayList<Map<Integer, Double>>();
            for (int round = 1; round <= rounds; round++) {
                progress.accept(race + ": round " + round + " of " + rounds + " …");
                ours.add(ourTurn(side, depth));
                theirs.add(theirTurn(race, model, threads));
            }
            for (int size : sizes) {
                List<Double> rates = ratesOf(ours, size);
                var cells = new ArrayList<Object>(List.of("race", race, "tokens", size, "ms", millis(size, rates)));
                cells.addAll(List.of("over one token's", size * EngineRace.ratio(ratesOf(ours, 1), List.of(rates))));
                double overPeer = EngineRace.ratio(rates, List.of(ratesOf(theirs, size)));
                if (!Double.isNaN(overPeer)) {
                    cells.addAll(List.of("fastest peer ms", millis(size, ratesOf(theirs, size))));
                    report.ratio(
                            race + " over the fastest peer: steps of " + size,
                            overPeer,
                            size == 1 ? model.aim(false) : 1.5);
                }
                report.row(cells.toArray());
            }
        }
    }

    /** Tokens a second by size, from the mean time. Sizes take turns, so that a slow moment hits all alike. */
    private Map<Integer, Double> ourTurn(ShoalSide side, int depth) throws IOException {
        var bySize = new TreeMap<Integer, Double>();
        for (int i = 0; i < REPEATS; i++) {
            for (int size : sizes) {
                bySize.merge(size, side.ask("step " + size + " " + depth), Double::sum);
            }
        }
        bySize.replaceAll((size, seconds) -> REPEATS * size / seconds);
        return bySize;
    }

    /** The fastest peer's tokens a second by size. */
    private Map<Integer, Double> theirTurn(String race, RacedModel model, int threads) throws InterruptedException {
        var fastest = new TreeMap<Integer, Double>();
        for (LlamaBench rival : rivals) {
            try {
                rival.prompts(model.file(), threads, sizes, REPEATS)
                        .forEach((size, rate) -> fastest.merge(size, rate, Math::max));
            } catch (IOException failure) {
                report.rivalFailed(race, race + ": " + rival.name() + " failed: " + failure.getMessage());
            }
        }
        return fastest;
    }

    private static List<Double> ratesOf(List<Map<Integer, Double>> turns, int size) {
        return turns.stream().map(turn -> turn.getOrDefault(size, Double.NaN)).toList();
    }

    private static double millis(int size, List<Double> rates) {
        return 1e3 * size / EngineRace.median(rates);
    }
}
