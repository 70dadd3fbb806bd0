package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.bench.report.Spread;
import shoal.codec.base.Bounds;

/** Measures loading on demand: the return to an unloaded model, what many loads leave behind, and what a replica gains. */
@Command(
        name = "loads",
        description =
                "Loading on demand: the return to a model beside Ollama's, what loads leave behind, and two replicas beside one. Linux only.")
public final class LoadsCommand extends ModelFileCommand {
    private static final int TOKENS = 48;

    /** Ollama's runner ends a moment after it is no longer listed. */
    private static final Duration PAUSE = Duration.ofSeconds(1);

    @Mixin
    private final OllamaOption ollama = new OllamaOption();

    @Option(
            names = "--rounds",
            defaultValue = "5",
            paramLabel = "N",
            description = "Loads of each, in turns (default: ${DEFAULT-VALUE}).")
    private int rounds;

    @Option(
            names = "--cycles",
            defaultValue = "100",
            paramLabel = "N",
            description = "Further loads and unloads (default: ${DEFAULT-VALUE}).")
    private int cycles;

    @Option(
            names = "--clients",
            defaultValue = "16",
            paramLabel = "N",
            description = "Who ask the replicas at once; 0 leaves those out (default: ${DEFAULT-VALUE}).")
    private int clients;

    @Option(
            names = "--answers",
            defaultValue = "2",
            paramLabel = "N",
            description = "For each client and measurement (default: ${DEFAULT-VALUE}).")
    private int answers;

    private final AtomicInteger asked = new AtomicInteger();

    @Override
    protected Report measure() throws IOException, InterruptedException {
        Bounds.requireRange("--rounds", rounds, 1, 100);
        Bounds.requireRange("--answers", answers, 1, 1000);
        var report = new Report("loads", Machine.measured()).setting("model", String.valueOf(model.getFileName()));
        Path scratch = scratch();
        try (DailyServer ours = owner(scratch.resolve("alone"), UnaryOperator.identity())) {
            ours.answer(prompt(), TOKENS);
            if (ollama.program != null) {
                race(report, ours, DailyServer.ollama(ollama.program, model, scratch));
            }
            cycle(report, ours);
        }
        if (clients > 1) {
            replicate(report, scratch);
        }
        return report;
    }

    private DailyServer owner(Path folder, UnaryOperator<DailyServer.Launch> placed)
            throws IOException, InterruptedException {
        var server = new DailyServer(placed.apply(DailyServer.shoal(folder, "up", "--no-port-mapping")));
        try {
            server.await("/health", _ -> true);
            if (DailyServer.command(folder, "pull", model.toString()).start().waitFor() != 0) {
                throw new IOException("shoal pull does not take " + model);
            }
            return server;
        } catch (IOException | InterruptedException failure) {
            server.close();
            throw failure;
        }
    }

    /** Otherwise one machine alone would run its event loops and compilers on the core of the second. */
    private static DailyServer.Launch onCore(int core, DailyServer.Launch launch) {
        launch.command().command().addAll(0, List.of("taskset", "-c", String.valueOf(core)));
        return launch;
    }

    private void race(Report report, DailyServer ours, DailyServer.Launch rival)
            throws IOException, InterruptedException {
        progress("loads: in turns with Ollama …");
        try (var theirs = new DailyServer(rival)) {
            theirs.firstAnswer(prompt(), 2);
            var own = new ArrayList<Double>();
            var other = new ArrayList<Double>();
            for (int round = 0; round < rounds; round++) {
                own.add(secondsToReturn(ours));
                other.add(secondsToReturn(theirs));
            }
            report.row(
                    "what",
                    "Shoal",
                    "unloaded to first token, s",
                    Spread.of(own).median());
            report.row(
                    "what",
                    "Ollama",
                    "unloaded to first token, s",
                    Spread.of(other).median());
            report.ratio(
                    "return to a model: Ollama's time over Shoal's",
                    Spread.of(IntStream.range(0, rounds)
                            .mapToObj(i -> other.get(i) / own.get(i))
                            .toList()),
                    1.0);
        }
    }

    private double secondsToReturn(DailyServer server) throws IOException, InterruptedException {
        server.unload();
        Thread.sleep(PAUSE);
        double askedAt = server.seconds();
        return server.answer(prompt(), 2).sinceStartSeconds() - askedAt;
    }

    private void cycle(Report report, DailyServer server) throws IOException, InterruptedException {
        progress("loads: " + cycles + " loads and unloads …");
        for (int done = 0; done <= cycles; done++) {
            server.answer("Once", 1);
            server.unload();
            if (done == 0 || done == cycles / 2 || done == cycles) {
                Thread.sleep(PAUSE);
                report.row(
                        "what",
                        "unloaded, after " + done + " more",
                        "MB",
                        server.residentBytes() / 1e6,
                        "threads",
                        server.threads());
            }
        }
    }

    private void replicate(Report report, Path scratch) throws IOException, InterruptedException {
        progress("loads: one machine of one thread …");
        try (DailyServer first = owner(scratch.resolve("first"), launch -> onCore(0, launch))) {
            rush(first);
            double one = rush(first);
            progress("loads: two …");
            String code = first.invitation();
            double two;
            try (var _ = new DailyServer(onCore(1, DailyServer.shoal(scratch.resolve("second"), "join", code)))) {
                first.await("/v1/shoal/nodes", page -> DailyServer.nodesWithLayers(page) == 2);
                rush(first);
                rush(first);
                two = rush(first);
            }
            one = Math.max(one, rush(first)); // By now it is as warm as it was beside the replica.
            report.setting("clients", clients).row("what", "one machine", "tokens/s", one);
            report.row("what", "two replicas", "tokens/s", two);
            report.ratio("two replicas over one", two / one, 1.7);
        }
    }

    /** Returns the tokens a second of all clients together. */
    private double rush(DailyServer server) throws IOException, InterruptedException {
        Callable<Integer> answer = () -> server.answer(prompt(), TOKENS).tokens();
        double began = server.seconds();
        try (ExecutorService pool = Executors.newFixedThreadPool(clients)) {
            int tokens = 0;
            for (Future<Integer> each : pool.invokeAll(Collections.nCopies(clients * answers, answer))) {
                tokens += each.get();
            }
            return tokens / (server.seconds() - began);
        } catch (ExecutionException failed) {
            throw new IOException(failed.getMessage(), failed);
        }
    }

    private String prompt() {
        return DailyServer.prompt(asked.incrementAndGet());
    }
}
