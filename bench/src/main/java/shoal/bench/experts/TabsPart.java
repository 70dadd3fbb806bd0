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
    @Override
    public void measure(Setup setup, Report report) throws IOException, InterruptedException {
        Path folder = Files.createDirectories(setup.scratch().resolve("tabs"));
        Path trace = folder.resolve("trace.json");
        if (setup.trained() instanceof Path mixture) {
            RouterTrace.write(mixture, setup.tiny() ? 2 : 12, trace);
        }
        List<?> arguments =
                List.of(trace, setup.randomDense().toAbsolutePath(), setup.tiny() ? 32 : 512, setup.tiny() ? 1 : 5);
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
        switch (line.path("figure").asString()) {
            case "expert" ->
                report.row("what", "tabs: a shard of 4 MB from another tab, p50", "value", median, "unit", "ms")
                        .ratio("tabs: 500 ms / a shard from another tab", 500 / median, 1);
            case "hits" ->
                report.row("what", "tabs: hit rate (here or on its way)", "value", median, "unit", "%")
                        .ratio("tabs: hit rate over 90 %", median / 90, 1);
            case "arrived" -> report.row("what", "tabs: experts that were here", "value", median, "unit", "%");
            case "heal" ->
                report.row(
                                "what",
                                "tabs: one of ten drops out, until all have its shards, slowest",
                                "value",
                                worst / 1000,
                                "unit",
                                "s")
                        .ratio("tabs: 5 s / healing", 5000 / worst, 1);
            case "prefill" ->
                report.row(
                                "what",
                                "tabs: a node's prefill, until the last byte is here",
                                "value",
                                median / 1000,
                                "unit",
                                "s")
                        .ratio("tabs: 2 s / a node's prefill", 2000 / median, 1);
            default -> report.fail("the tabs told an unknown figure: " + line);
        }
    }
}
