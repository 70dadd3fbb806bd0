package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.codec.base.Bounds;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.OrderCodec;
import tools.jackson.databind.JsonNode;

/**
 * Unequal machines under a steady load, against the same machines if each held the whole model. The quotas begin only when the layers have spread
 * and Java has compiled its code, since no real machine does that on a fifth of a core.
 */
@Command(
        name = "unequal",
        description =
                "Unequal machines under load, with a model that needs several: their share of their summed rates. Needs root.")
public final class UnequalCommand extends ModelFileCommand {
    private static final int CLIENTS_A_MACHINE = 6;

    /** A longer load would be planned for, with the speeds of machines that still share all cores. */
    private static final int WARM_UP_SECONDS = 25;

    /** Of a machine that computes on one thread. */
    private static final double MOST_CORES = 0.8;

    private static final Duration GLANCE = Duration.ofSeconds(10);

    @Option(names = "--memory", required = true, paramLabel = "BYTES", description = "What each machine offers.")
    private long memoryBytes;

    @Option(
            names = "--cores",
            split = ",",
            defaultValue = "0.2,0.35,0.2,0.3,0.25,0.3",
            paramLabel = "SHARE",
            description = "Each machine's share of a core; the first one coordinates (default: ${DEFAULT-VALUE}).")
    @SuppressWarnings("NullAway.Init")
    private List<Double> cores;

    @Option(
            names = "--seconds",
            defaultValue = "45",
            paramLabel = "N",
            description =
                    "Of the measurement. The machines first settle three times as long (default: ${DEFAULT-VALUE}).")
    private int seconds;

    private final List<DailyServer> running = new ArrayList<>();

    @Override
    protected Report measure() throws IOException, InterruptedException {
        Bounds.requireRange("--seconds", seconds, 1, 3600);
        cores.forEach(share -> Bounds.requireBetween("--cores", share.floatValue(), 0.1f, 1));
        double all = cores.stream().mapToDouble(Double::doubleValue).sum();
        Bounds.requireBetween(
                "the sum of --cores", (float) all, 0.1f, Runtime.getRuntime().availableProcessors());
        var report = new Report("unequal", Machine.measured())
                .setting("model", String.valueOf(model.getFileName()))
                .setting("memory", memoryBytes)
                .setting("cores", cores.toString());
        Path scratch = scratch();
        try (var quotas = new CpuQuota()) {
            double withoutOverhead = wholeModelOn(few(all), 0, scratch.resolve("few"), quotas);
            double summed = wholeModelOn(cores, 3 * seconds, scratch.resolve("each"), quotas);
            double rate = together(report, scratch, quotas);
            report.ratio("share of the summed rates", rate / summed, 0.75);
            report.ratio("share of what as many cores give in few machines", rate / withoutOverhead, 0.75);
            report.note(String.format(
                    Locale.ROOT,
                    "Requests a second: %.1f together, %.1f if each machine holds the whole model, %.1f on few machines.",
                    rate,
                    summed,
                    withoutOverhead));
            return report;
        } finally {
            stopAll();
        }
    }

    private void stopAll() {
        running.parallelStream().forEach(DailyServer::close);
        running.clear();
    }

    private DailyServer start(Path folder, String verb, String argument, String... options) throws IOException {
        var words = new ArrayList<>(List.of(
                verb, argument, "--name=" + folder.getFileName(), "--set=compute.threads=1", DailyServer.IN_TURNS));
        words.addAll(List.of(options));
        running.add(new DailyServer(DailyServer.shoal(folder, words.toArray(String[]::new))));
        return running.getLast();
    }

    /** A process's heartbeats and its compiler cost the same on any quota, so few large machines make more of the same cores. */
    private static List<Double> few(double cores) {
        int count = (int) Math.ceil(cores / MOST_CORES - 1e-9);
        return Collections.nCopies(count, cores / count);
    }

    /** The summed rates of machines that each hold the model. They run at the same time, since a core gives less beside busy ones. */
    private double wholeModelOn(List<Double> shares, int settling, Path scratch, CpuQuota quotas)
            throws IOException, InterruptedException {
        for (int number = 0; number < shares.size(); number++) {
            start(scratch.resolve("pc" + number), "up", model.toString()).firstAnswer(DailyServer.prompt(0), 2);
        }
        try (var load = new SteadyLoad(running, Math.ceilDiv(CLIENTS_A_MACHINE * cores.size(), shares.size()))) {
            warmUp(load, shares, quotas);
            watch("each with the whole model, settling", load, settling);
            return load.rate(Duration.ofSeconds(seconds));
        } finally {
            stopAll();
        }
    }

    private void warmUp(SteadyLoad load, List<Double> shares, CpuQuota quotas)
            throws IOException, InterruptedException {
        watch("warming up", load, Math.min(seconds, WARM_UP_SECONDS));
        for (int number = 0; number < shares.size(); number++) {
            quotas.hold(running.get(number), shares.get(number));
        }
    }

    /** Returns the requests a second. */
    private double together(Report report, Path scratch, CpuQuota quotas) throws IOException, InterruptedException {
        String memory = "--set=compute.memoryBytes=" + memoryBytes;
        DailyServer first = start(scratch.resolve("pc0"), "up", model.toString(), memory);
        String invitation = first.awaitInvitation();
        for (int number = 1; number < cores.size(); number++) {
            start(scratch.resolve("pc" + number), "join", invitation, memory);
            int joined = number + 1;
            first.await("/v1/shoal/nodes", page -> nodes(page).size() == joined);
        }
        first.firstAnswer(DailyServer.prompt(0), 2);
        try (var load = new SteadyLoad(List.of(first), CLIENTS_A_MACHINE * cores.size())) {
            warmUp(load, cores, quotas);
            watch("settling", load, 3 * seconds);
            List<ComputeTime.Spent> before = spent();
            List<Duration> allBefore =
                    running.stream().map(DailyServer::processorTime).toList();
            double rate = load.rate(Duration.ofSeconds(seconds));
            List<ComputeTime.Spent> after = spent();
            List<Duration> allAfter =
                    running.stream().map(DailyServer::processorTime).toList();
            List<ModelStatus.Node> nodes = nodes(first.get("/v1/shoal/nodes"));
            JsonNode plan = first.get("/v1/shoal/plan");
            for (int number = 0; number < cores.size(); number++) {
                String name = "pc" + number;
                ModelStatus.Node node = nodes.stream()
                        .filter(each -> each.name().equals(name))
                        .findFirst()
                        .orElseThrow(() -> new IOException(name + " has left the swarm"));
                double computing =
                        (after.get(number).computing() - before.get(number).computing()) / seconds;
                double eventLoops =
                        (after.get(number).eventLoops() - before.get(number).eventLoops()) / seconds;
                double used = allAfter.get(number).minus(allBefore.get(number)).toMillis() / 1000.0 / seconds;
                report.row(
                        "machine", name,
                        "cores", cores.get(number),
                        "computing", computing,
                        "event loops", eventLoops,
                        "the rest", Math.max(0, used - computing - eventLoops),
                        "tokens/s", node.resources().tokensPerSecondAlone(),
                        "layers", layers(node.layers()));
            }
            double predicted = plan.has("load")
                    ? plan.at("/load/tokens_per_second").asDouble()
                    : plan.path("tokens_per_second_of_many").asDouble();
            report.ratio("rate over what plan predicts", rate * SteadyLoad.ANSWER_TOKENS / predicted);
            if (load.failed() > 0) {
                report.fail(load.failed() + " requests have failed.");
            }
            return rate;
        }
    }

    private static List<ModelStatus.Node> nodes(JsonNode page) {
        return OrderCodec.read(ModelStatus.class, page).nodes().stream()
                .filter(node -> node.role().equals("node"))
                .toList();
    }

    private static String layers(List<List<Integer>> ranges) {
        return ranges.isEmpty()
                ? "-"
                : ranges.getFirst().getFirst() + "-" + ranges.getLast().getLast();
    }

    private List<ComputeTime.Spent> spent() {
        return running.stream()
                .map(machine -> ComputeTime.Spent.by(machine.family()))
                .toList();
    }

    private static void watch(String phase, SteadyLoad load, int seconds) throws InterruptedException {
        for (Duration left = Duration.ofSeconds(seconds); left.isPositive(); left = left.minus(GLANCE)) {
            double rate = load.rate(left.compareTo(GLANCE) < 0 ? left : GLANCE);
            progress(String.format(Locale.ROOT, "unequal: %s, %.1f requests a second", phase, rate));
        }
    }
}
