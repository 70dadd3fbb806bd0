package shoal.bench.nat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;

/** The matrix of router kinds. */
@Command(
        name = "nat",
        description =
                "Connect homes behind each kind of router, in network namespaces: which reach each other, how soon, and"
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
            names = "--parts",
            paramLabel = "PART",
            split = ",",
            defaultValue = "paths,tokens,forget",
            description = "paths: connections alone; tokens: shoal up and shoal join; forget: routers forget during an"
                    + " answer. Default ${DEFAULT-VALUE}.")
    private List<String> parts = List.of();

    @Option(
            names = "--owners",
            paramLabel = "KIND",
            split = ",",
            description = "For the part tokens: run shoal up only behind these of the routers.")
    private List<String> owners = List.of();

    @Option(
            names = "--delay",
            paramLabel = "MS",
            defaultValue = "20",
            description = "Each way across the public net; default ${DEFAULT-VALUE}.")
    private int delayMillis;

    @Override
    protected Report measure() throws IOException, InterruptedException, ExecutionException {
        List<Router> routers = kinds.stream().map(Router::of).distinct().toList();
        if (!kinds.containsAll(owners)) {
            throw new IllegalArgumentException("--owners has " + owners + ", allowed are " + kinds + ".");
        }
        if (delayMillis < 0 || delayMillis > 500) {
            throw new IllegalArgumentException("--delay is " + delayMillis + ", allowed is 0..500.");
        }
        if (!List.of("paths", "tokens", "forget").containsAll(parts)) {
            throw new IllegalArgumentException("--parts has " + parts + ", allowed are paths, tokens and forget.");
        }
        Optional<String> whyNot = RoutedHomes.whyNot();
        if (whyNot.isPresent()) {
            throw new IllegalStateException(whyNot.get());
        }
        Report report = new Report("nat", Machine.measured()).setting("delay each way, ms", delayMillis);
        Path folder = scratch();
        var homes = new ArrayList<>(routers);
        homes.addAll(routers);
        try (var lab = new RoutedHomes(homes, delayMillis)) {
            lab.startRelay(folder.resolve("relay"));
            var rows = new LinkedHashMap<List<Router>, List<Object>>();
            for (Router from : routers) {
                for (Router to : routers) {
                    rows.put(List.of(from, to), new ArrayList<>(List.of("from", "" + from, "to", "" + to)));
                }
            }
            if (parts.contains("paths")) {
                progress("connecting " + rows.size() + " pairs of homes");
                paths(new Paths(lab, routers).measure(), rows, report);
            }
            var tokens = new Tokens(lab, folder);
            if (parts.contains("tokens")) {
                firstTokens(tokens, routers, rows, report);
            }
            rows.values().stream().filter(row -> row.size() > 4).forEach(row -> report.row(row.toArray()));
            if (parts.contains("forget")) {
                forgetting(tokens, routers, report);
            }
        }
        return report;
    }

    private static void paths(List<Paths.Outcome> outcomes, Map<List<Router>, List<Object>> rows, Report report) {
        for (Paths.Outcome each : outcomes) {
            String pair = each.from() + " to " + each.to();
            List<Object> row = Objects.requireNonNull(rows.get(List.of(each.from(), each.to())));
            row.addAll(List.of("way", each.way()));
            if (!each.failure().isEmpty()) {
                report.fail(pair + ": " + each.failure());
                continue;
            }
            row.addAll(List.of("connected, ms", each.connectedMillis()));
            if (each.directMillis() >= 0) {
                row.addAll(List.of("direct, ms", each.directMillis()));
            } else if (each.from().allowsDirectPathTo(each.to())) {
                report.fail(pair + " found no direct path, though the routers allow one");
            }
            row.addAll(List.of("relayed, %", 100 * each.relayedShare()));
            row.addAll(List.of("from forgets, ms", each.silenceMillis().getFirst()));
            row.addAll(List.of("to forgets, ms", each.silenceMillis().getLast()));
        }
        report.note("relayed: of the bytes of the handshake, and of 1 MiB that is fetched once the way is settled");
        report.note("forgets: the longest silence between answers to beats, which go out every 100 ms");
    }

    private void firstTokens(Tokens tokens, List<Router> routers, Map<List<Router>, List<Object>> rows, Report report)
            throws IOException, InterruptedException {
        List<Integer> joiners = IntStream.range(0, routers.size()).boxed().toList();
        for (int to = 0; to < routers.size(); to++) {
            if (!owners.isEmpty() && !owners.contains(routers.get(to).toString())) {
                continue;
            }
            progress("joining a swarm behind the router '" + routers.get(to) + "'");
            List<Tokens.First> firsts = tokens.first(routers.size() + to, joiners);
            for (int from : joiners) {
                Tokens.First first = firsts.get(from);
                progress("  from " + routers.get(from) + ": "
                        + (first.failure().isEmpty() ? Math.round(1000 * first.seconds()) + " ms" : first.failure()));
                if (first.failure().isEmpty()) {
                    Objects.requireNonNull(rows.get(List.of(routers.get(from), routers.get(to))))
                            .addAll(List.of("first token, s", first.seconds()));
                } else {
                    report.fail(
                            "joining from " + routers.get(from) + " to " + routers.get(to) + ": " + first.failure());
                }
            }
        }
        report.note("first token: from the start of shoal join to the first token at its own API");
    }

    /** Routers of the kind {@code port} lose most: the direct path, and both mappings to the relay. */
    private void forgetting(Tokens tokens, List<Router> routers, Report report)
            throws IOException, InterruptedException {
        int home = Math.max(0, routers.indexOf(Router.PORT));
        progress("an answer through two homes whose routers forget");
        Tokens.Forgotten forgotten = tokens.forgetting(routers.size() + home, home);
        report.note("an answer with layers behind two routers '" + routers.get(home) + "': at most "
                + forgotten.calmMillis() + " ms between two tokens, and " + forgotten.disturbedMillis()
                + " ms while both forget their mappings");
        if (!forgotten.sameText()) {
            report.fail("the text is another one when the routers forget");
        }
        if (forgotten.calmMillis() < 2L * delayMillis) {
            report.fail("the answer was too quick to have crossed the public net");
        }
    }
}
