package shoal.bench.experts;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;

/** Runs the {@link Part}s one after another. */
@Command(
        name = "experts",
        description = "Measure mixtures that do not fit the memory, kept prefixes, remote prefill and audits.")
public final class ExpertsCommand extends BenchCommand {
    private static final Map<String, Part> PARTS = new LinkedHashMap<>();

    static {
        PARTS.put("paging", new PagingPart());
        PARTS.put("hits", new HitsPart());
        PARTS.put("topics", new TopicsPart());

        PARTS.put("peer", new PeerPart());
        PARTS.put("distance", new DistancePart());

        PARTS.put("prefill", new PrefillPart());
        PARTS.put("prefix", new PrefixPart());

        // liars
        PARTS.put("liars", new LiarsPart());
    }

    @Option(
            names = "--parts",
            split = ",",
            paramLabel = "NAME",
            description = "Which of paging, hits, topics, peer, distance, prefill, prefix, liars; default all.")
    private @Nullable List<String> parts;

    @Option(
            names = "--model",
            paramLabel = "FILE",
            description = "A trained mixture; default stories-moe-q8_0.gguf in ../shared/models.")
    private @Nullable Path model;

    @Option(
            names = "--mixture",
            paramLabel = "SHAPE",
            defaultValue = "olmoe-7b",
            description = "The shape of the large random mixture; default ${DEFAULT-VALUE}.")
    private String mixture = "";

    @Option(
            names = "--like",
            paramLabel = "SHAPE",
            defaultValue = "qwen3-0.6b",
            description = "The shape of the random model that reads prompts; default ${DEFAULT-VALUE}.")
    private String like = "";

    @Option(names = "--peer", paramLabel = "PROGRAM", description = "llama.cpp's llama-bench.")
    private @Nullable Path peer;

    @Option(names = "--cache", paramLabel = "DIR", description = "Where random models are kept; default .shoal/bench.")
    private @Nullable Path cache;

    @Option(names = "--tiny", description = "Do just enough to show that each part works.")
    private boolean tiny;

    @Override
    protected Report measure() throws Exception {
        List<String> chosen = parts == null ? List.copyOf(PARTS.keySet()) : parts;
        for (String name : chosen) {
            if (!PARTS.containsKey(name)) {
                throw new IllegalArgumentException(
                        "--parts names " + name + ", allowed are " + String.join(", ", PARTS.keySet()) + ".");
            }
        }
        var report = new Report("experts", Machine.measured());
        Path scratch = Files.createTempDirectory("shoal-bench-experts");
        try {
            var setup = new Setup(tiny, trained(), mixture, like, peer, cache, scratch, BenchCommand::progress);
            for (String name : chosen) {
                progress(name + " …");
                Objects.requireNonNull(PARTS.get(name)).measure(setup, report);
            }
        } finally {
            remove(scratch);
        }
        return report;
    }

    private @Nullable Path trained() {
        if (model != null) {
            return model;
        }
        String named = System.getenv("SHOAL_SHARED");
        Path shared = named == null ? Path.of(System.getProperty("shoal.home", "."), "..", "shared") : Path.of(named);
        Path stories = shared.resolve("models").resolve("stories-moe-q8_0.gguf");
        return Files.exists(stories) ? stories.normalize() : null;
    }

    private static void remove(Path folder) throws IOException {
        try (Stream<Path> paths = Files.walk(folder)) {
            for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
                Files.deleteIfExists(path);
            }
        }
    }
}
