package shoal.bench.scale;

import java.util.concurrent.ConcurrentSkipListMap;
import java.util.stream.LongStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.testkit.cluster.Cluster;

/** Runs the cluster simulation for many seeds, and tells the story of the first that breaks a promise. */
@Command(
        name = "cluster",
        description =
                "Simulate whole swarms with kills, sleep, partitions and full disks, one for each seed, and check every answer.")
public final class ClusterCommand extends BenchCommand {
    private static final int MOST_TOLD = 20;

    @Option(
            names = "--seeds",
            paramLabel = "N",
            defaultValue = "1000",
            description = "How many; default ${DEFAULT-VALUE}.")
    private int seeds;

    @Option(
            names = "--seed",
            paramLabel = "S",
            defaultValue = "1",
            description = "The first; default ${DEFAULT-VALUE}. With --seeds 1 its story is told.")
    private long first;

    @Option(
            names = "--real-size",
            description =
                    "Draw models of 1 to 150 GB, prompts of up to 30,000 tokens, a home's links and disks, and up to 12 machines.")
    private boolean realSize;

    private record Totals(long answers, long faults, long takeovers, long seconds) {
        Totals plus(Totals other) {
            return new Totals(
                    answers + other.answers,
                    faults + other.faults,
                    takeovers + other.takeovers,
                    seconds + other.seconds);
        }
    }

    private Cluster.Outcome run(long seed) {
        return realSize ? Cluster.runAtRealSize(seed) : Cluster.run(seed);
    }

    @Override
    protected Report measure() {
        if (seeds < 1) {
            throw new IllegalArgumentException("--seeds is " + seeds + ", allowed are 1 and more.");
        }
        var violations = new ConcurrentSkipListMap<Long, String>();
        Totals all = LongStream.range(0, seeds)
                .parallel()
                .mapToObj(index -> {
                    Cluster.Outcome outcome = run(first + index);
                    if (outcome.violation() != null) {
                        violations.put(outcome.seed(), outcome.violation());
                    }
                    return new Totals(
                            outcome.answers(),
                            outcome.faults(),
                            outcome.takeovers(),
                            outcome.virtualTime().toSeconds());
                })
                .reduce(Totals::plus)
                .orElseThrow();
        if (seeds == 1 || !violations.isEmpty()) {
            long told = violations.isEmpty() ? first : violations.firstKey();
            progress("The story of seed " + told + ":");
            run(told).story().forEach(BenchCommand::progress);
        }
        Report report = new Report("cluster", Machine.measured())
                .setting("seeds", seeds)
                .setting("seed", first)
                .row(
                        "answers",
                        all.answers(),
                        "faults",
                        all.faults(),
                        "takeovers",
                        all.takeovers(),
                        "virtual hours",
                        all.seconds() / 3600.0,
                        "violations",
                        violations.size());
        violations.entrySet().stream()
                .limit(MOST_TOLD)
                .forEach(each -> report.fail("seed " + each.getKey() + ": " + each.getValue()));
        return report;
    }
}
