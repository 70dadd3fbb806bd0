package shoal.bench.experts;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import shoal.bench.race.TabScript;
import shoal.bench.report.Report;
import tools.jackson.databind.JsonNode;

/** The four figures between tabs of Chromium, by verticles/browser/test/seeds.js. */
record TabsPart(TabScript script) implements Part {
    /**
     * Doppler, the one engine that runs in a tab here, takes several times as long for a layer of the trained mixture on a software GPU.
     * No real GPU has been timed.
     */
    private static final int LAYER_MILLIS = 40;

    /** At this pace the absent experts take longer to cross the channel than their layer takes, however well they are guessed. */
    private static final int HASTY_LAYER_MILLIS = 10;

    private static final double OVER_THE_LINK = 1.2;

    @Override
    public void measure(Setup setup, Report report) throws IOException, InterruptedException {
        Path folder = Files.createDirectories(setup.scratch().resolve("tabs"));
        Path trace = folder.resolve("trace.json");
        if (setup.trained() instanceof Path mixture) {
            RouterTrace.write(mixture, setup.tiny() ? 2 : 12, trace);
        }
        List<?> arguments = List.of(
                trace,
                setup.randomDense().toAbsolutePath(),
                setup.tiny() ? 32 : 512,
                setup.tiny() ? 1 : 5,
                HASTY_LAYER_MILLIS,
                LAYER_MILLIS);
        script.run(folder, "seeds.js", arguments, line -> tell(report, line));
        report.note(
                "Tabs page by the guesses and choices that the engine made with the trained mixture, with room for half of the experts."
                        + " The tab that drops out falls silent, and the tracker is dead.");
    }

    private static void tell(Report report, JsonNode line) {
        double[] values = line.path("values")
                .valueStream()
                .mapToDouble(JsonNode::asDouble)
                .sorted()
                .toArray();
        double median = values[values.length / 2];
        double worst = values[values.length - 1];
        String megabytes = Math.round(line.path("bytes").asDouble(0) / 1e6) + " MB";
        switch (line.path("figure").asString()) {
            case "expert" ->
                report.row("what", "tabs: a shard of 4 MB from another tab, p50", "value", median, "unit", "ms")
                        .ratio("tabs: 500 ms / a shard from another tab", 500 / median, 1);
            case "hits" -> {
                int millis = line.path("layerMs").asInt();
                HitsPart.tell(
                        report,
                        "tabs, " + millis + " ms a layer",
                        median,
                        line.path("wasted").asDouble(),
                        millis == LAYER_MILLIS);
            }
            case "heal" ->
                report.row(
                                "what",
                                "tabs: one of ten drops out, until all have its shards, slowest",
                                "value",
                                worst / 1000,
                                "unit",
                                "s")
                        .ratio("tabs: 5 s / healing", 5000 / worst, 1);
            case "computing" -> seconds(report, "tabs: the node's own prefill, for no tab", median);
            case "prefill" ->
                seconds(report, "tabs: a node's prefill, until the last of " + megabytes + " is here", median)
                        .ratio("tabs: 2 s / a node's prefill", 2000 / median, 1);
            case "prefill in f16" ->
                seconds(report, "tabs: the same for a page that takes only f16, " + megabytes, median);
            case "distant prefill" -> {
                String link = line.path("link").asString();
                double least = line.path("leastMs").asDouble();
                seconds(report, "tabs: a node's prefill over " + link, median);
                seconds(report, "tabs: the longer of the computing and that link's time", least)
                        .ratio(
                                "tabs: 1.2 times the least time / a prefill over " + link,
                                OVER_THE_LINK * least / median,
                                1);
            }
            default -> report.fail("the tabs told an unknown figure: " + line);
        }
    }

    private static Report seconds(Report report, String what, double millis) {
        return report.row("what", what, "value", millis / 1000, "unit", "s");
    }
}
