package shoal.bench.scale;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.codec.base.Bounds;
import shoal.testkit.dht.Liars;
import shoal.testkit.dht.Population;
import shoal.testkit.dht.Survey;

/** The DHT at scale: thousands of nodes in virtual time, and a few real processes. */
@Command(
        name = "dht",
        description =
                "Simulate the DHT with churn and liars: hops and the share of records found. Then time how soon real"
                        + " processes know each other.")
public final class DhtCommand extends BenchCommand {
    private static final List<String> PARTS = List.of("churn", "liars", "processes");
    private static final Duration SURVEY = Duration.ofSeconds(20);

    @Option(
            names = "--nodes",
            paramLabel = "N",
            defaultValue = "10000",
            description = "Simulated; default ${DEFAULT-VALUE}.")
    private int nodes;

    @Option(
            names = "--minutes",
            paramLabel = "N",
            defaultValue = "10",
            description = "Virtual minutes of churn; default ${DEFAULT-VALUE}.")
    private int minutes;

    @Option(
            names = "--lookups",
            paramLabel = "N",
            defaultValue = "2000",
            description = "For each row; default ${DEFAULT-VALUE}.")
    private int lookups;

    @Option(names = "--processes", paramLabel = "N", defaultValue = "20", description = "Default ${DEFAULT-VALUE}.")
    private int processes;

    @Option(
            names = "--parts",
            split = ",",
            paramLabel = "PART",
            defaultValue = "churn,liars,processes",
            description = "Default ${DEFAULT-VALUE}.")
    private List<String> parts = List.of();

    @Option(
            names = "--lies",
            split = ",",
            paramLabel = "LIE",
            defaultValue = "EACH_OTHER,DEAD_CONTACTS",
            description = "Whom the liars name; they share these evenly. Default ${DEFAULT-VALUE}.")
    private List<Liars.Lie> lies = List.of();

    @Option(names = "--seed", paramLabel = "N", defaultValue = "1", description = "Default ${DEFAULT-VALUE}.")
    private long seed;

    @Override
    protected Report measure() throws IOException, InterruptedException {
        Bounds.requireRange("--nodes", nodes, 50, 100_000);
        Bounds.requireRange("--minutes", minutes, 1, 1440);
        Bounds.requireRange("--lookups", lookups, 1, 100_000);
        Bounds.requireRange("--processes", processes, 2, 21);
        if (!PARTS.containsAll(parts)) {
            throw new IllegalArgumentException("--parts is " + parts + ", allowed are " + PARTS + ".");
        }
        var report =
                new Report("dht", Machine.described()).setting("nodes", nodes).setting("seed", seed);
        if (parts.contains("churn")) {
            progress(nodes + " honest nodes join");
            var population = new Population(seed, nodes, List.of());
            Survey calm = population.survey(lookups, SURVEY, 0);
            row(report, "calm", calm);
            report.ratio(
                    "hops: log2(n)/2 + 2 over the median",
                    (Math.log(nodes) / Math.log(2) / 2 + 2) / calm.median(Survey.Sample::hops),
                    1);
            progress("a fifth of them leaves every ten minutes");
            Survey churn = population.survey(lookups, Duration.ofMinutes(minutes), 0.2);
            row(report, "a fifth leaves every 10 min, for " + minutes, churn);
            report.ratio("found with churn, over 99 %", churn.foundShare() / 0.99, 1);
        }
        if (parts.contains("liars")) {
            progress(nodes + " nodes join, a fifth of them liars");
            Survey lied = new Population(seed, nodes, lies).survey(lookups, SURVEY, 0);
            row(report, "a fifth names " + lies, lied);
            report.ratio("found among liars, over 95 %", lied.foundShare() / 0.95, 1);
        }
        if (parts.contains("processes")) {
            progress(processes + " processes start");
            Acquaintance.measure(report, processes);
        }
        return report;
    }

    private static void row(Report report, String name, Survey survey) {
        progress(name + ": " + Math.round(survey.foundShare() * survey.samples().size()) + " of "
                + survey.samples().size() + " found");
        double toRecord = survey.median(Survey.Sample::secondsToRecord);
        report.row(
                        "network",
                        name,
                        "found %",
                        100 * survey.foundShare(),
                        "hops",
                        survey.median(Survey.Sample::hops),
                        "questions",
                        survey.median(Survey.Sample::questions),
                        "s to the record",
                        Double.isFinite(toRecord) ? toRecord : "never",
                        "s to the end",
                        survey.median(Survey.Sample::secondsToEnd))
                .note("Hops, questions and the virtual seconds of lookups are medians.");
    }
}
