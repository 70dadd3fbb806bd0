package shoal.bench.serving;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.bench.race.ModelCacheOption;
import shoal.bench.race.RandomModels;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.engine.make.FileType;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Switch;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.testbed.Testbed;

/** {@code ./shoal bench home}: a model that no one machine holds, on a home's network. */
@Command(
        name = "home",
        description =
                "Three machines of one thread on limited links: the first answer, rates beside one process, pings and kills. Needs root and iproute2.")
public final class HomeCommand extends BenchCommand {
    @Option(
            names = "--model",
            paramLabel = "MODEL",
            description =
                    "A file, folder or hub name; else one of random weights is made. One that calls tools also does a task through a kill.")
    private @Nullable String model;

    @Option(
            names = "--like",
            paramLabel = "NAME",
            description = "The shape of the random model, such as gpt-oss-20b (default: ${DEFAULT-VALUE}).")
    private String like = "llama-7b";

    @Option(names = "--type", paramLabel = "TYPE", description = "Its weights (default: ${DEFAULT-VALUE}).")
    private String type = "Q4_K_M";

    @Option(
            names = "--memory",
            paramLabel = "GB",
            description = "What each machine offers, in billions of bytes (default: ${DEFAULT-VALUE}).")
    private double gigabytes = 4;

    @Option(
            names = "--mbit",
            paramLabel = "N",
            description = "Mbit/s of each machine's link, each way (default: ${DEFAULT-VALUE}).")
    private int megabits = 300;

    @Option(
            names = "--set",
            paramLabel = "KEY=VALUE",
            description = "A profile key for all machines, such as coordinator.groups=never.")
    private List<String> keys = new ArrayList<>();

    @Option(names = "--no-rest", description = "Do not wait for the link to rest, and do not measure the rates again.")
    private boolean noRest;

    @Option(names = "--wired", description = "Links without Wi-Fi's loss and jitter.")
    private boolean wired;

    @Option(names = "--no-kills", description = "Kill no machine.")
    private boolean noKills;

    @Option(
            names = "--peer",
            paramLabel = "DIR",
            description =
                    "A folder with llama.cpp's rpc-server and llama-bench, built with GGML_RPC. They then run on the same links.")
    private @Nullable Path peer;

    @Option(names = "--logs", paramLabel = "DIR", description = "Where to keep what the machines printed.")
    private @Nullable Path logs;

    @Mixin
    private final ModelCacheOption cache = new ModelCacheOption();

    @Override
    protected Report measure() throws IOException, InterruptedException {
        if (!(gigabytes > 0) || megabits < 1) {
            throw new IllegalArgumentException(
                    "--memory is " + gigabytes + ", --mbit is " + megabits + "; both must be above 0.");
        }
        Path binaries = peer;
        if (binaries != null) {
            LlamaRpc.requireIn(binaries);
        }
        Optional<String> whyNot = Switch.whyNot();
        if (whyNot.isPresent()) {
            throw new IOException(whyNot.get());
        }
        Path file = (model != null
                        ? Models.resolve(model, Environment.ofProcess())
                        : RandomModels.get(cache.folder, like, FileType.of(type), HomeCommand::progress))
                .toAbsolutePath();
        var report = new Report("home", Machine.described())
                .setting("model", String.valueOf(file.getFileName()))
                .setting("GB of each machine", gigabytes)
                .setting("Mbit/s", megabits);
        var all = new ArrayList<>(List.of("compute.memoryBytes=" + Math.round(1e9 * gigabytes)));
        all.addAll(keys);
        try (var house = HomeEvening.testbed(wired ? Conditions.PERFECT : Conditions.WIFI, megabits, all, logs)) {
            var home = new HomeEvening(house, file, megabits, report, HomeCommand::progress);
            try {
                home.measure(!noRest, !noKills);
            } catch (IOException | UncheckedIOException broken) {
                // The figures so far have taken long, and are still worth printing.
                report.fail("the run ended early: " + broken.getMessage());
            }
            HomeEvening.MACHINES.forEach(name -> house.on(name).crash());
            if (binaries != null) {
                race(binaries, file, house, report);
            }
        }
        return report;
    }

    /** Its client runs on the desk, which has the file, and each machine has a server. */
    private void race(Path binaries, Path file, Testbed house, Report report) throws InterruptedException {
        var rival = new LlamaRpc(
                binaries,
                new LlamaRpc.Task(file, HomeEvening.PROMPT_TOKENS, HomeEvening.TOKENS, 1, 1),
                report,
                HomeCommand::progress);
        List<LlamaRpc.Host> hosts = HomeEvening.MACHINES.stream()
                .map(name -> new LlamaRpc.Host(
                        house.network().namespaces().on(name, List.of()),
                        house.network().address(name)))
                .toList();
        try {
            house.on("desk").call(() -> {
                rival.measure(hosts, !noKills);
                return rival;
            });
        } catch (IOException failure) {
            report.rivalFailed("llama.cpp", "llama.cpp gave no figure: " + failure.getMessage());
        }
    }
}
