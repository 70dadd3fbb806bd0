package shoal.bench.nat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;

/** The matrix of router kinds. */
@Command(
        name = "nat",
        description = "Connect homes behind each kind of router, in network namespaces: who reaches whom, how soon, and"
                + " the share of relayed bytes. Needs Linux, root, iproute2, nftables and python3.")
public final class NatCommand extends BenchCommand {
    @Option(
            names = "--routers",
            paramLabel = "KIND",
            split = ",",
            defaultValue = "open,port,careless,symmetric,shut",
            description = "Default ${DEFAULT-VALUE}.")
    private List<String> kinds = List.of();

    @Option(
            names = "--delay",
            paramLabel = "MS",
            defaultValue = "20",
            description = "Each way across the public net; default ${DEFAULT-VALUE}.")
    private int delayMillis;

    @Override
    protected Report measure() throws IOException, InterruptedException, ExecutionException {
        List<Router> routers = kinds.stream().map(Router::of).distinct().toList();
        if (delayMillis < 0 || delayMillis > 500) {
            throw new IllegalArgumentException("--delay is " + delayMillis + ", allowed is 0..500.");
        }
        Optional<String> whyNot = Lab.whyNot();
        if (whyNot.isPresent()) {
            throw new IllegalStateException(whyNot.get());
        }
        Report report = new Report("nat", Machine.measured()).setting("delay each way, ms", delayMillis);
        Path folder = Files.createTempDirectory("shoal-nat");
        var homes = new ArrayList<>(routers);
        homes.addAll(routers);
        try (var lab = new Lab(homes, delayMillis)) {
            lab.startRelay(folder.resolve("relay"));
            progress("connecting " + routers.size() * routers.size() + " pairs of homes");
            report(new Paths(lab, routers).measure(), report);
        } finally {
            delete(folder);
        }
        return report;
    }

    private static void report(List<Paths.Outcome> outcomes, Report report) {
        List<Paths.Outcome> sorted = outcomes.stream()
                .sorted(Comparator.comparing(Paths.Outcome::from).thenComparing(Paths.Outcome::to))
                .toList();
        for (Paths.Outcome each : sorted) {
            String pair = each.from() + " to " + each.to();
            var row = new ArrayList<Object>(List.of(
                    "dials", each.from().toString(), "accepts", each.to().toString(), "way", each.way()));
            if (each.failure().isEmpty()) {
                row.addAll(List.of("connected, ms", each.connectedMillis()));
                if (each.directMillis() >= 0) {
                    row.addAll(List.of("direct, ms", each.directMillis()));
                } else if (each.from().allowsDirectPathTo(each.to())) {
                    report.fail(pair + " found no direct path, though the routers allow one");
                }
                row.addAll(List.of("relayed, %", 100 * each.relayedShare()));
                row.addAll(List.of(
                        "dialler's router forgets, ms", each.silenceMillis().getFirst()));
                row.addAll(List.of("other's, ms", each.silenceMillis().getLast()));
            } else {
                report.fail(pair + ": " + each.failure());
            }
            report.row(row.toArray());
        }
        report.note("relayed: of the bytes of the handshake, and of 1 MiB that is fetched once the way is settled");
        report.note("forgets: the longest silence between answers to beats, which go out every 100 ms");
    }

    private static void delete(Path folder) throws IOException {
        try (Stream<Path> all = Files.walk(folder)) {
            for (Path each : all.sorted(Comparator.reverseOrder()).toList()) {
                Files.deleteIfExists(each);
            }
        }
    }
}
