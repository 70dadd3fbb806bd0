package shoal.verticles.demo;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/**
 * The result of {@code demo --together}, as text and as JSON.
 *
 * @param rounds the first is that of one machine
 * @param threads of each machine
 * @param cores of this computer
 */
record TogetherSummary(List<Round> rounds, int threads, int cores) {
    private static final int BAR_CELLS = 24;

    /** Below this gain the user is told where a larger one comes from. */
    private static final double CLEAR_GAIN = 1.2;

    /**
     * What so many machines did.
     *
     * @param repeatable whether all answers of the round had these tokens
     * @param satOut how many helpers did not compute their part of every token
     * @param shares each machine's part of the rows at the end, 0 to 1; none for one machine
     */
    record Round(
            int machines,
            List<Integer> tokens,
            String text,
            double tokensPerSecond,
            boolean repeatable,
            int satOut,
            List<Double> shares) {}

    static String count(int count, String noun) {
        return count + " " + noun + (count == 1 ? "" : "s");
    }

    boolean identical() {
        Round first = rounds.getFirst();
        return rounds.stream()
                .allMatch(round -> round.repeatable()
                        && round.tokens().equals(first.tokens())
                        && round.text().equals(first.text()));
    }

    List<String> lines() {
        var lines = new ArrayList<String>();
        double fastest =
                rounds.stream().mapToDouble(Round::tokensPerSecond).max().orElseThrow();
        for (Round round : rounds) {
            int filled = fastest > 0 ? (int) Math.round(BAR_CELLS * round.tokensPerSecond() / fastest) : 0;
            lines.add(String.format(
                    Locale.ROOT,
                    "  %-11s %s%s %6.1f tokens/s%s",
                    count(round.machines(), "machine"),
                    "█".repeat(filled),
                    "░".repeat(BAR_CELLS - filled),
                    round.tokensPerSecond(),
                    round.machines() == 1 || fastest == 0 ? "" : String.format(Locale.ROOT, "  %.2f ×", gain(round))));
        }
        lines.add("");
        lines.add(
                identical()
                        ? "The three answers are the same, token for token."
                        : "shoal: the answers differ, which they must not. Please report this with the command.");
        for (Round round : rounds) {
            if (round.satOut() > 0) {
                lines.add(round.satOut() + " of the " + round.machines()
                        + " machines sat out some tokens, and the first took over their rows.");
            }
        }
        rounds.stream()
                .filter(this::sharesCores)
                .findFirst()
                .ifPresent(round -> lines.add(round.machines() + " machines take turns on this computer's "
                        + count(cores, "core") + ", so they cannot gain here."));
        Round pair = rounds.get(1);
        if (fastest > 0 && !sharesCores(pair) && gain(pair) < CLEAR_GAIN) {
            lines.add("A second machine gains more with a larger model, and on an idle computer.");
        }
        return lines;
    }

    private double gain(Round round) {
        return round.tokensPerSecond() / rounds.getFirst().tokensPerSecond();
    }

    private boolean sharesCores(Round round) {
        return round.machines() * threads > cores;
    }

    Map<String, Object> report() {
        var report = new LinkedHashMap<String, Object>();
        report.put("identical", identical());
        report.put("text", rounds.getFirst().text());
        report.put("tokens", rounds.getFirst().tokens());
        report.put("threads", threads);
        report.put("rounds", rounds.stream().map(this::report).toList());
        return report;
    }

    private Map<String, Object> report(Round round) {
        var report = new LinkedHashMap<String, Object>();
        report.put("machines", round.machines());
        report.put("tokens_per_second", round.tokensPerSecond());
        report.put("shares_cores", sharesCores(round));
        report.put("shares", round.shares());
        report.put("sat_out", round.satOut());
        return report;
    }
}
