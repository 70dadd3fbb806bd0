package shoal.bench.race;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import tools.jackson.databind.JsonNode;

/** Runs verticles/browser/test/bench.js, which moves one file into tabs of Chromium, and sums its transfers up. */
@Command(
        name = "browser",
        description =
                "A file from a node to a tab and from tab to tab, beside webtorrent. It needs Linux, Chromium and Node 26.")
public final class BrowserCommand extends BenchCommand {
    private static final double AIM = 1.5;
    private static final double FIRST_BYTE_SECONDS = 2;
    private static final double MIB = 1 << 20;
    private static final int MAX_MIB = 1024;

    @Option(names = "--mib", paramLabel = "N", description = "The file's size. Default: ${DEFAULT-VALUE}.")
    private int mib = 128;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Transfers of each side after one to warm up. Default: ${DEFAULT-VALUE}.")
    private int rounds = 5;

    @Option(names = "--node", paramLabel = "PROGRAM", description = "Node 26 or later. Default: ${DEFAULT-VALUE}.")
    private String node = "node";

    @Override
    protected Report measure() throws IOException, InterruptedException {
        if (mib < 4 || mib > MAX_MIB || rounds < 1) {
            throw new IllegalArgumentException("--mib must be 4.." + MAX_MIB + ", and --rounds at least 1.");
        }
        var report =
                new Report("browser", Machine.described()).setting("MiB", mib).setting("rounds", rounds);
        List<JsonNode> transfers = run(scratch());
        for (String race : transfers.stream()
                .map(each -> each.path("race").asString())
                .distinct()
                .toList()) {
            List<JsonNode> ours = side(transfers, race, "shoal-peer");
            List<JsonNode> theirs = side(transfers, race, "webtorrent");
            Stream.of(ours, theirs).forEach(side -> row(report, race, side));
            report.ratio(
                    race + ", rate: Shoal over webtorrent", median(ours, this::rate) / median(theirs, this::rate), AIM);
            report.ratio(
                    race + ", first verified byte: 2 s over Shoal's time",
                    FIRST_BYTE_SECONDS
                            * 1000
                            / median(ours, each -> each.path("firstMs").asDouble()),
                    1);
        }
        int stalls =
                transfers.stream().mapToInt(each -> each.path("stalls").asInt()).sum();
        if (stalls > 0) {
            report.note(stalls
                    + " transfers of webtorrent stood still and were begun anew; its figures are those of the others.");
        }
        return report.note(
                "Figures are medians. A rate counts from the first verified piece to the last; times count from when the page begins to load.");
    }

    private List<JsonNode> run(Path folder) throws IOException, InterruptedException {
        var transfers = new ArrayList<JsonNode>();
        new TabScript(node).run(folder, "bench.js", List.of(mib, rounds), each -> {
            progress(String.format(
                    Locale.ROOT,
                    "%s, round %d, %s: %.1f MiB/s",
                    each.path("race").asString(),
                    each.path("round").asInt(),
                    each.path("taker").asString(),
                    rate(each)));
            transfers.add(each);
        });
        return transfers;
    }

    private static List<JsonNode> side(List<JsonNode> transfers, String race, String taker) {
        return transfers.stream()
                .filter(each -> each.path("round").asInt() > 0
                        && each.path("race").asString().equals(race)
                        && each.path("taker").asString().equals(taker))
                .toList();
    }

    private void row(Report report, String race, List<JsonNode> side) {
        JsonNode any = side.getFirst();
        var cells = new ArrayList<Object>(List.of(
                "race",
                race,
                "seeder",
                any.path("seeder").asString(),
                "taker",
                any.path("taker").asString()));
        cells.addAll(List.of("MiB/s", median(side, this::rate)));
        cells.addAll(List.of(
                "first byte s", median(side, each -> each.path("firstMs").asDouble() / 1000)));
        cells.addAll(List.of("whole s", median(side, each -> each.path("doneMs").asDouble() / 1000)));
        if (any.has("seederSeconds")) {
            cells.addAll(List.of(
                    "seeder CPU s/GiB",
                    median(side, each -> each.path("seederSeconds").asDouble() * 1024 / mib)));
        }
        report.row(cells.toArray());
    }

    private double rate(JsonNode transfer) {
        double seconds =
                (transfer.path("doneMs").asDouble() - transfer.path("firstMs").asDouble()) / 1000;
        return (mib - transfer.path("firstBytes").asDouble() / MIB) / seconds;
    }

    private static double median(List<JsonNode> side, ToDoubleFunction<JsonNode> figure) {
        return EngineRace.median(side.stream().map(figure::applyAsDouble).toList());
    }
}
