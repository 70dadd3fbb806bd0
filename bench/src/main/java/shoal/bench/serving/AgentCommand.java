package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.codec.base.Bounds;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Replays a coding agent's requests on one machine, on two, and on Ollama. */
@Command(
        name = "agent",
        description =
                "A recorded coding agent with sub-agents, on one machine and on two, beside Ollama with the threads of one.")
public final class AgentCommand extends ModelFileCommand {
    private static final String OLLAMA = "Ollama";
    private static final int USUAL_TOKENS = 15_000;
    private static final int USUAL_TURNS = 10;

    /** Room for what a chat template adds to each turn. */
    private static final int TEMPLATE_TOKENS = 64;

    @Mixin
    private final OllamaOption ollama = new OllamaOption();

    @Option(
            names = "--scale",
            defaultValue = "1",
            paramLabel = "FACTOR",
            description = "Multiplies the lengths of all prompts and answers (default: ${DEFAULT-VALUE}).")
    private double scale;

    @Option(
            names = "--tokens",
            paramLabel = "N",
            description = "Replay one plain conversation instead, whose first prompt is so long (with --turns: "
                    + USUAL_TOKENS + ").")
    private @Nullable Integer tokens;

    @Option(
            names = "--turns",
            paramLabel = "N",
            description = "The same, with so many turns, each adding a file of 500 tokens (with --tokens: "
                    + USUAL_TURNS + ").")
    private @Nullable Integer turns;

    @Option(names = "--threads", paramLabel = "N", description = "Of one machine (default: half of the processors).")
    private int threads = Math.max(1, Runtime.getRuntime().availableProcessors() / 2);

    private record Replay(double seconds, double answerRate, List<String> answers) {}

    @Override
    protected Report measure() throws IOException, InterruptedException {
        Bounds.requireBetween("--scale", (float) scale, 0.01f, 10);
        AgentTrace trace = trace().scaled(scale);
        Bounds.requireRange("--threads", threads, 1, 1024);
        var report = new Report("agent", Machine.measured())
                .setting("model", String.valueOf(model.getFileName()))
                .setting("turns", trace.requests().size())
                .setting("scale", scale)
                .setting("threads", threads);
        Path scratch = scratch();
        Replay two = onTwo(report, trace, scratch);
        Replay one;
        try (var alone = machine(scratch.resolve("alone"), "up", model.toString())) {
            one = replay(report, trace, "one machine", alone);
        }
        report.ratio("whole replay: two machines over one", one.seconds() / two.seconds(), 1.6);
        report.ratio("answers: two machines over one", two.answerRate() / one.answerRate(), 0.95);
        if (!one.answers().equals(two.answers())) {
            report.fail("two machines gave other answers than one.");
        }
        if (ollama.program != null) {
            try (var rival = new DailyServer(DailyServer.ollama(ollama.program, model, scratch))) {
                double seconds = replay(report, trace, OLLAMA, rival).seconds();
                report.ratio("whole replay: one machine over Ollama", seconds / one.seconds(), 2.5);
                report.ratio("whole replay: two machines over Ollama", seconds / two.seconds(), 4);
            }
        }
        return report;
    }

    private AgentTrace trace() throws IOException {
        return tokens == null && turns == null
                ? AgentTrace.recorded()
                : AgentTrace.conversation(
                        Bounds.requireRange("--tokens", tokens == null ? USUAL_TOKENS : tokens, 1, 1_000_000),
                        Bounds.requireRange("--turns", turns == null ? USUAL_TURNS : turns, 1, 1000));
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

    private Replay onTwo(Report report, AgentTrace trace, Path scratch) throws IOException, InterruptedException {
        try (var desk = machine(scratch.resolve("desk"), "up", model.toString())) {
            desk.firstAnswer(DailyServer.prompt(0), 2);
            try (var laptop = machine(scratch.resolve("laptop"), "join", desk.invitation())) {
                desk.await("/v1/shoal/nodes", page -> DailyServer.nodesWithLayers(page) == 2);
                return replay(report, trace, "two machines", desk, laptop);
            }
        }
    }

    private ObjectNode body(AgentTrace trace, int answerTokens) {
        ObjectNode body = JsonMapper.shared().createObjectNode();
        body.putObject("options")
                .put("num_predict", answerTokens)
                .put("ignore_eos", true)
                .put("temperature", 0)
                .put("num_thread", threads)
                .put("num_ctx", trace.context() * 3 / 2 + trace.requests().size() * TEMPLATE_TOKENS);
        return body;
    }

    private Replay replay(Report report, AgentTrace trace, String side, DailyServer server, DailyServer... helpers)
            throws IOException, InterruptedException {
        server.firstAnswer(DailyServer.prompt(1), 2);
        ObjectNode greeting = body(trace, 32);
        greeting.putArray("messages").addObject().put("role", "user").put("content", "Hello");
        server.chat(greeting); // Ollama loads the model anew for these options.
        var prompts = new AgentPrompts(trace);
        List<ProcessHandle> processes = Stream.concat(Stream.of(server), Stream.of(helpers))
                .flatMap(each -> each.family().stream())
                .toList();
        var spent = ComputeTime.Spent.by(processes);
        long begun = System.nanoTime();
        List<DailyServer.Reply> replies = trace.replay(request -> {
            long sent = System.nanoTime();
            DailyServer.Reply reply =
                    server.chat(body(trace, request.answer()).set("messages", prompts.messages(request)));
            progress(String.format(
                    Locale.ROOT,
                    "agent: %s, %s, %,d + %,d tokens, from %.1f to %.1f s",
                    side,
                    request.name(),
                    reply.promptTokens(),
                    reply.tokens(),
                    (sent - begun) / 1e9,
                    (System.nanoTime() - begun) / 1e9));
            return reply;
        });
        var replay = new Replay(
                (System.nanoTime() - begun) / 1e9,
                replies.stream().mapToInt(each -> each.tokens() - 1).sum()
                        / replies.stream()
                                .mapToDouble(DailyServer.Reply::decodeSeconds)
                                .sum(),
                replies.stream().map(DailyServer.Reply::text).toList());
        Function<AgentTrace.Request, DailyServer.Reply> replyTo =
                request -> replies.get(trace.requests().indexOf(request));
        // Ollama may not count the tokens that it has cached.
        List<AgentTrace.Request> counted = side.equals(OLLAMA) ? List.of(trace.opening()) : trace.requests();
        if (counted.stream().anyMatch(each -> replyTo.apply(each).promptTokens() < 0.9 * each.prompt())) {
            report.fail(side + " read only a part of a prompt. Take a model with a longer context, or lower --scale.");
        }
        DailyServer.Reply first = replyTo.apply(trace.opening());
        report.row(
                "what", side,
                "first prompt, tokens", first.promptTokens(),
                "first prompt, s", first.promptSeconds(),
                "later prompts, s",
                        replies.stream()
                                        .mapToDouble(DailyServer.Reply::promptSeconds)
                                        .sum()
                                - first.promptSeconds(),
                "answers, tokens",
                        replies.stream().mapToInt(DailyServer.Reply::tokens).sum(),
                "answers, tokens/s", replay.answerRate(),
                "event loops, % of computing",
                        side.equals(OLLAMA)
                                ? "-"
                                : ComputeTime.Spent.by(processes).percentSince(spent),
                "all, s", replay.seconds());
        return replay;
    }
}
