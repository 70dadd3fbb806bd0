package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.codec.base.Bounds;
import shoal.verticles.testbed.HttpCrowd;

/** Races {@code shoal up} against llama-server and Ollama, under ever more clients. */
@Command(
        name = "crowd",
        description =
                "shoal up beside llama-server and Ollama, with 1 to 4,000 clients at once: requests a second, and lost ones.")
public final class CrowdCommand extends BenchCommand {
    private static final List<String> PAGES = List.of("/health", "/v1/models", "/api/ps");

    /** The largest crowd's cost is held against that of so many clients. */
    private static final int FEW = 40;

    private static final int AHEAD_FROM = 16;
    private static final int SLOT_TOKENS = 256;

    @Option(names = "--chat", paramLabel = "FILE", description = "The GGUF file of a chat model.")
    private @Nullable Path chat;

    @Option(names = "--embedder", paramLabel = "FILE", description = "The GGUF file of an embedding model.")
    private @Nullable Path embedder;

    @Option(names = "--llama-server", paramLabel = "PROGRAM", description = "A llama-server to race against.")
    private @Nullable Path llamaServer;

    @Mixin
    private final OllamaOption ollama = new OllamaOption();

    @Option(
            names = "--clients",
            split = ",",
            defaultValue = "1,16,256,4000",
            paramLabel = "N",
            description = "The sizes of the crowds (default: ${DEFAULT-VALUE}).")
    private List<Integer> clients = new ArrayList<>();

    @Option(
            names = "--slots",
            defaultValue = "16",
            paramLabel = "N",
            description = "How many requests each rival runs in parallel (default: ${DEFAULT-VALUE}).")
    private int slots;

    @Option(
            names = "--seconds",
            defaultValue = "20",
            paramLabel = "N",
            description = "How long each crowd is measured (default: ${DEFAULT-VALUE}).")
    private int seconds;

    @Override
    protected Report measure() throws IOException, InterruptedException {
        clients.forEach(count -> Bounds.requireRange("--clients", count, 1, 4096));
        Bounds.requireRange("--slots", slots, 1, 256);
        Bounds.requireRange("--seconds", seconds, 1, 3600);
        if (chat == null && embedder == null) {
            throw new IOException("name a model's file with --chat, --embedder or both");
        }
        var report = new Report("crowd", Machine.measured())
                .setting("seconds", seconds)
                .setting("rivals' slots", slots);
        Path scratch = scratch();
        if (chat != null) {
            race(report, CrowdWork.CHAT, chat, scratch.resolve("chat"));
        }
        if (embedder != null) {
            race(report, CrowdWork.EMBEDDING, embedder, scratch.resolve("embedding"));
        }
        return report;
    }

    private void race(Report report, CrowdWork work, Path model, Path scratch)
            throws IOException, InterruptedException {
        String what = work.name().toLowerCase(Locale.ROOT);
        report.setting(what, String.valueOf(model.getFileName()));
        DailyServer.Launch shoal =
                DailyServer.shoal(scratch, "up", model.toString(), "--no-port-mapping", DailyServer.IN_TURNS);
        List<DailyServer.Launch> rivals = rivals(work, model, scratch);
        var counts = new TreeSet<>(clients);
        int most = counts.last();
        counts.add(Math.min(FEW, most));
        var own = new HashMap<Integer, CrowdRun.Result>();
        try (var server = new DailyServer(shoal)) {
            server.awaitAnswer(work.path, work.request(shoal.model(), 0));
            try (var warmUp = new CrowdRun(server, shoal, work, FEW, 0)) {
                warmUp.measure(Duration.ofSeconds(seconds), PAGES);
                warmUp.drain();
            }
            for (int count : counts) {
                var theirs = new LinkedHashMap<String, CrowdRun.Result>();
                for (DailyServer.Launch rival : clients.contains(count) ? rivals : List.<DailyServer.Launch>of()) {
                    // A new start for each crowd spares the wait for the last one's requests.
                    try (var other = new DailyServer(rival)) {
                        other.awaitAnswer(work.path, work.request(rival.model(), 0));
                        theirs.put(rival.name(), run(report, other, rival, work, count, false));
                    }
                }
                CrowdRun.Result ours = run(report, server, shoal, work, count, true);
                own.put(count, ours);
                theirs.forEach((rival, result) ->
                        compare(report, what + ", " + count + " at once, over " + rival, count, ours, result));
            }
        }
        CrowdRun.Result crowded = Objects.requireNonNull(own.get(most));
        double best = own.values().stream()
                .mapToDouble(CrowdRun.Result::perSecond)
                .max()
                .orElseThrow();
        report.ratio(what + ", " + most + " at once, over its own best", crowded.perSecond() / best, 0.9);
        if (most > FEW && own.get(FEW) instanceof CrowdRun.Result few) {
            report.ratio(
                    what + ", processor time with " + FEW + " over that with " + most,
                    few.processorMillis() / crowded.processorMillis(),
                    1 / 1.5);
        }
    }

    private static void compare(Report report, String race, int count, CrowdRun.Result ours, CrowdRun.Result theirs) {
        if (theirs.perSecond() == 0) {
            report.note(race + ": the rival answered nothing within the window.");
        } else if (count < AHEAD_FROM) {
            report.ratio(race, ours.perSecond() / theirs.perSecond());
        } else {
            report.ratio(race, ours.perSecond() / theirs.perSecond(), 1);
        }
    }

    private CrowdRun.Result run(
            Report report, DailyServer server, DailyServer.Launch side, CrowdWork work, int count, boolean isShoal)
            throws IOException, InterruptedException {
        String what = work.name().toLowerCase(Locale.ROOT) + ", " + side.name();
        try (var run = new CrowdRun(server, side, work, count, count << 18)) {
            CrowdRun.Result result = run.measure(Duration.ofSeconds(seconds), isShoal ? PAGES : List.of());
            progress(String.format(
                    Locale.ROOT, "crowd: %s, %d at once: %.1f requests/s", what, count, result.perSecond()));
            if (isShoal) {
                run.drain();
            }
            List<HttpCrowd.Reply> lost = run.failures();
            report.row(
                    "what",
                    what,
                    "clients",
                    count,
                    "requests/s",
                    result.perSecond(),
                    "CPU ms each",
                    result.processorMillis(),
                    "lost",
                    lost.size(),
                    "slowest status, s",
                    isShoal ? result.slowestLookSeconds() : "-");
            if (!lost.isEmpty()) {
                String sentence = what + " lost requests of " + count + " clients: "
                        + Bounds.abridge(lost.getFirst().body().strip(), 200);
                var _ = isShoal ? report.fail(sentence) : report.note(sentence);
            }
            return result;
        }
    }

    /** Both get parallel slots and room for the whole crowd, which their defaults lack. */
    private List<DailyServer.Launch> rivals(CrowdWork work, Path model, Path scratch)
            throws IOException, InterruptedException {
        var rivals = new ArrayList<DailyServer.Launch>();
        if (llamaServer != null) {
            var options = new ArrayList<>(List.of(
                    "--parallel",
                    String.valueOf(slots),
                    "--ctx-size",
                    String.valueOf(slots * SLOT_TOKENS),
                    "--threads",
                    String.valueOf(Runtime.getRuntime().availableProcessors())));
            if (work == CrowdWork.EMBEDDING) {
                options.add("--embeddings");
            }
            rivals.add(DailyServer.llamaServer(llamaServer, model, scratch, options));
        }
        if (ollama.program != null) {
            rivals.add(DailyServer.ollama(ollama.program, model, scratch));
            rivals.getLast()
                    .command()
                    .environment()
                    .putAll(Map.of(
                            "OLLAMA_NUM_PARALLEL",
                            String.valueOf(slots),
                            "OLLAMA_CONTEXT_LENGTH",
                            String.valueOf(SLOT_TOKENS),
                            "OLLAMA_MAX_QUEUE",
                            "8192"));
        }
        return rivals;
    }
}
