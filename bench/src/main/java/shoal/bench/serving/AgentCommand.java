package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.codec.base.Bounds;
import shoal.verticles.cli.files.CommandPeer;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Replays a coding agent's conversation on one machine, on two, and on Ollama. */
@Command(
        name = "agent",
        description = "A coding agent's turns on one machine and on two, beside Ollama with the threads of one.")
public final class AgentCommand extends BenchCommand {
    /** A line of {@link #source} has about so many tokens. */
    private static final int LINE_TOKENS = 12;

    private static final int RESULT_TOKENS = 500;
    private static final int ANSWER_TOKENS = 32;
    private static final List<String> NAMES =
            List.of("order price total stock item user count index value limit cache queue".split(" "));

    @Option(
            names = "--model",
            required = true,
            paramLabel = "FILE",
            description = "A GGUF file with a long enough context.")
    @SuppressWarnings("NullAway.Init")
    private Path model;

    @Option(
            names = "--ollama",
            paramLabel = "PROGRAM",
            description = "The ollama to race against; without it, Shoal alone is measured.")
    private @Nullable Path ollama;

    @Option(
            names = "--tokens",
            defaultValue = "15000",
            paramLabel = "N",
            description = "Of the first prompt, roughly (default: ${DEFAULT-VALUE}).")
    private int tokens;

    @Option(
            names = "--turns",
            defaultValue = "10",
            paramLabel = "N",
            description = "Each adds a file of 500 tokens (default: ${DEFAULT-VALUE}).")
    private int turns;

    @Option(names = "--threads", paramLabel = "N", description = "Of one machine (default: half of the processors).")
    private int threads = Math.max(1, Runtime.getRuntime().availableProcessors() / 2);

    private record Replay(double seconds, double answerRate, List<String> answers, int firstTokens) {}

    @Override
    protected Report measure() throws IOException, InterruptedException {
        Bounds.requireRange("--tokens", tokens, 1, 1_000_000);
        Bounds.requireRange("--turns", turns, 1, 1000);
        Bounds.requireRange("--threads", threads, 1, 1024);
        var report = new Report("agent", Machine.measured())
                .setting("model", String.valueOf(model.getFileName()))
                .setting("turns", turns)
                .setting("threads", threads);
        Path scratch = Files.createTempDirectory("shoal-agent-");
        try {
            Replay two = onTwo(report, scratch);
            Replay one;
            try (var alone = machine(scratch.resolve("alone"), "up", model.toString())) {
                one = replay(report, "one machine", alone);
            }
            report.ratio("whole replay: two machines over one", one.seconds() / two.seconds());
            report.ratio("answers: two machines over one", two.answerRate() / one.answerRate(), 0.95);
            if (!one.answers().equals(two.answers())) {
                report.fail("two machines gave other answers than one.");
            }
            if (ollama != null) {
                try (var rival = new DailyServer(DailyServer.ollama(ollama, model, scratch))) {
                    Replay theirs = replay(report, "Ollama", rival);
                    double seconds = theirs.seconds();
                    if (theirs.firstTokens() < 0.9 * one.firstTokens()) {
                        report.fail("Ollama has read only a part of the prompt, so the times cannot be compared.");
                    }
                    report.ratio("whole replay: one machine over Ollama", seconds / one.seconds(), 2.5);
                    report.ratio("whole replay: two machines over Ollama", seconds / two.seconds(), 4);
                }
            }
            return report;
        } finally {
            CommandPeer.delete(scratch);
        }
    }

    /** Loopback is fast enough for a tensor-parallel group, which a home's network is not. */
    private DailyServer machine(Path folder, String verb, String argument) throws IOException {
        return new DailyServer(DailyServer.shoal(
                folder,
                verb,
                argument,
                "--name=" + folder.getFileName(),
                "--set=compute.threads=" + threads,
                "--set=coordinator.groups=never",
                DailyServer.IN_TURNS));
    }

    private Replay onTwo(Report report, Path scratch) throws IOException, InterruptedException {
        try (var desk = machine(scratch.resolve("desk"), "up", model.toString())) {
            desk.firstAnswer(DailyServer.prompt(0), 2);
            try (var _ = machine(scratch.resolve("laptop"), "join", desk.invitation())) {
                desk.await(
                        "/v1/shoal/nodes",
                        page -> page.path("nodes")
                                        .valueStream()
                                        .filter(node -> !node.path("layers").isEmpty())
                                        .count()
                                == 2);
                return replay(report, "two machines", desk);
            }
        }
    }

    /** The conversation goes on with fixed answers, so that every side reads the same prompts. */
    private Replay replay(Report report, String side, DailyServer server) throws IOException, InterruptedException {
        server.firstAnswer(DailyServer.prompt(1), 2);
        ObjectNode body = JsonMapper.shared().createObjectNode();
        body.putObject("options")
                .put("num_predict", ANSWER_TOKENS)
                .put("temperature", 0)
                .put("num_thread", threads)
                .put("num_ctx", (tokens + turns * RESULT_TOKENS) * 3 / 2);
        ArrayNode messages = body.putArray("messages");
        say(messages, "user", "Hello");
        server.chat(body); // Ollama loads the model anew for these options.
        var random = new Random(1);
        messages.removeAll();
        // Ollama drops a system message unless it knows the file's template.
        String project = "You are a coding agent. This is the project:\n" + source(random, tokens - RESULT_TOKENS);
        var replies = new ArrayList<DailyServer.Reply>();
        long begun = System.nanoTime();
        for (int turn = 1; turn <= turns; turn++) {
            say(
                    messages,
                    "user",
                    (turn == 1 ? project : "") + source(random, RESULT_TOKENS) + "Explain this file at length.");
            replies.add(server.chat(body));
            say(
                    messages,
                    "assistant",
                    "This file computes each value from two others. It checks none of them, so a missing one would stop the program. I will read the next file before I change anything.");
            progress(String.format(
                    Locale.ROOT,
                    "agent: %s, turn %d of %,d tokens after %.1f s",
                    side,
                    turn,
                    replies.getLast().promptTokens(),
                    (System.nanoTime() - begun) / 1e9));
        }
        var replay = new Replay(
                (System.nanoTime() - begun) / 1e9,
                replies.stream().mapToInt(each -> each.tokens() - 1).sum()
                        / replies.stream()
                                .mapToDouble(DailyServer.Reply::decodeSeconds)
                                .sum(),
                replies.stream().map(DailyServer.Reply::text).toList(),
                replies.getFirst().promptTokens());
        report.row(
                "what",
                side,
                "first prompt, tokens",
                replies.getFirst().promptTokens(),
                "first prompt, s",
                replies.getFirst().promptSeconds(),
                "later prompts, s",
                replies.stream()
                        .skip(1)
                        .mapToDouble(DailyServer.Reply::promptSeconds)
                        .sum(),
                "answers, tokens/s",
                replay.answerRate(),
                "all, s",
                replay.seconds());
        return replay;
    }

    private static void say(ArrayNode messages, String role, String content) {
        messages.addObject().put("role", role).put("content", content);
    }

    private static String source(Random random, int tokens) {
        return Stream.generate(() -> String.format(
                        Locale.ROOT,
                        "let %s = %s ( %s ) + %s * %s;\n",
                        random.ints(5, 0, NAMES.size()).mapToObj(NAMES::get).toArray()))
                .limit(Math.max(0, tokens / LINE_TOKENS))
                .collect(Collectors.joining());
    }
}
