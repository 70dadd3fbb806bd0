package shoal.bench.experts;

import java.util.LinkedHashMap;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.race.TabScript;
import shoal.bench.report.Report;
import shoal.bench.serving.Healing;

@Command(
        name = "seeds",
        description =
                "Four figures, for nodes and for tabs: an expert from a peer, prefetch hits, healing, remote prefill.")
public final class SeedsCommand extends PartsCommand {
    @Option(
            names = "--parts",
            split = ",",
            paramLabel = "NAME",
            description = "Which of peer, hits, heal, prefill (between nodes), and tabs; default all.")
    private @Nullable List<String> chosen;

    @Option(
            names = "--node",
            paramLabel = "PROGRAM",
            description = "Node 26 or later, for the tabs. Default: ${DEFAULT-VALUE}.")
    private String node = "node";

    @Override
    protected Report measure() throws Exception {
        var parts = new LinkedHashMap<String, Part>();
        parts.put("peer", new PeerPart());
        parts.put("hits", new HitsPart());
        parts.put("heal", (setup, report) -> Healing.measure(setup.scratch(), setup.tiny() ? 1 : 3, report));
        parts.put("prefill", new PrefillPart());
        if (chosen == null || chosen.contains("tabs")) {
            parts.put(
                    "tabs",
                    new TabsPart(new TabScript(node))); // What the tabs lack shows before the nodes are measured.
        }
        return measure("seeds", parts, chosen, null);
    }
}
