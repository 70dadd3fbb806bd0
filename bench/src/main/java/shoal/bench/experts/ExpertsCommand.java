package shoal.bench.experts;

import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.Report;

@Command(
        name = "experts",
        description = "Measure mixtures that do not fit the memory, kept prefixes, remote prefill and audits.")
public final class ExpertsCommand extends PartsCommand {
    private static final Map<String, Part> PARTS = new LinkedHashMap<>();

    static {
        PARTS.put("paging", new PagingPart());
        PARTS.put("hits", new HitsPart());
        PARTS.put("topics", new TopicsPart());

        PARTS.put("peer", new PeerPart());
        PARTS.put("distance", new DistancePart());

        PARTS.put("prefill", new PrefillPart());
        PARTS.put("prefix", new PrefixPart());

        PARTS.put("liars", new LiarsPart());
    }

    @Option(
            names = "--parts",
            split = ",",
            paramLabel = "NAME",
            description = "Which of paging, hits, topics, peer, distance, prefill, prefix, liars; default all.")
    private @Nullable List<String> parts;

    @Option(names = "--peer", paramLabel = "PROGRAM", description = "llama.cpp's llama-bench.")
    private @Nullable Path peer;

    @Override
    protected Report measure() throws Exception {
        return measure("experts", PARTS, parts, peer);
    }
}
