package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Hash256;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Role;
import shoal.verticles.trace.Collector;
import shoal.verticles.trace.Collector.Received;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Checks what an operator sees of one swarm: probes, traces, and the metrics behind the dashboard. */
@Timeout(300)
class MonitoredSwarmTest {
    private static final Path REPOSITORY = Path.of(System.getProperty("shoal.repository"));
    private static final String CALLER = "00f067aa0ba902b7";
    private static final String PROMPT = "Once upon a time";
    private static final int TOKENS = 24;
    private static final String NO_BUS = "cluster.eventBus=false";

    private final HttpClient http = HttpClient.newHttpClient();
    private SmallSwarm swarm;
    private Collector collector;

    @Test
    void anOperatorSeesWhatTheSwarmDoes(@TempDir Path directory) throws Exception {
        try (http;
                var spans = new Collector();
                var roles = new SmallSwarm(directory)) {
            collector = spans;
            swarm = roles;
            String traced = "trace.endpoint=" + collector.endpoint();

            swarm.start(Role.COORDINATOR, "coordinator", NO_BUS, traced, "health.port=0", "coordinator.nodes=2");
            String probes = probes();
            assertEquals(List.of(200, 503), List.of(status(probes + "/livez"), status(probes + "/readyz")));
            // Without a limit, the speeds that a busy computer shows may give one node all layers.
            swarm.start(Role.NODE, "a", NO_BUS, traced, SmallSwarm.FIVE_LAYERS);
            swarm.start(Role.NODE, "b", NO_BUS, traced, SmallSwarm.FIVE_LAYERS);
            swarm.log.awaitLine("ready: .*");
            assertEquals(200, status(probes + "/readyz"));

            swarm.start(Role.COORDINATOR, "standby", NO_BUS, traced, "health.port=0", "coordinator.standby=true");
            String standby = last("answers programs at (\\S+)");
            String standbyProbes = probes();
            swarm.log.awaitLine("stands by for coordinator .*");
            assertEquals(200, status(standbyProbes + "/readyz"));
            oneTraceHoldsTheRequestOnAllMachines(standby);
            aFailoverIsASpan(standby);
            theDashboardAndThePageNameRealMetrics();
        }
    }

    private void oneTraceHoldsTheRequestOnAllMachines(String standby) throws Exception {
        String trace = "1".repeat(32);
        JsonNode answer = complete(standby, trace);
        String request = "POST /v1/completions";
        String generation = request + " > text_completion stories.gguf";
        List<String> expected = List.of(
                generation + " > queue",
                generation + " > prefill > stage 0 prefill",
                generation + " > prefill > stage 1 prefill",
                generation + " > decode > stage 0 decode",
                generation + " > decode > stage 1 decode");
        List<Received> spans = of(
                trace,
                collector.await(all -> of(trace, all).stream()
                        .map(span -> path(span, all))
                        .toList()
                        .containsAll(expected)));
        assertTrue(spans.size() < TOKENS, () -> "no token may have a span of its own: " + spans);

        Map<String, String> whole = named("text_completion stories.gguf", spans).attributes();
        String promptTokens = answer.at("/usage/prompt_tokens").asString();
        assertEquals(swarm.id("coordinator").toHex(), whole.get("service.instance.id"));
        assertEquals(
                Hash256.sha256(answer.path("id").asString().getBytes(StandardCharsets.UTF_8))
                        .toHex(),
                whole.get("gen_ai.response.id"));
        assertEquals(promptTokens, whole.get("gen_ai.usage.input_tokens"));
        assertEquals(String.valueOf(TOKENS), whole.get("gen_ai.usage.output_tokens"));
        assertEquals("length", whole.get("gen_ai.response.finish_reasons"));
        assertEquals(promptTokens, named("stage 1 prefill", spans).attributes().get("shoal.stage.tokens"));
        assertEquals(
                Set.of(swarm.id("a").toHex(), swarm.id("b").toHex()),
                spans.stream()
                        .filter(span -> span.name().startsWith("stage"))
                        .map(span -> span.attributes().get("service.instance.id"))
                        .collect(Collectors.toSet()));
        assertFalse(collector.bodies().contains(PROMPT));
        assertFalse(collector
                .bodies()
                .contains(answer.at("/choices/0/text").asString().substring(0, 12)));
    }

    /** The last stage's node is stopped while it holds back the third step, so the answer cannot end before the failover. */
    private void aFailoverIsASpan(String standby) throws Exception {
        String last = swarm.received.get("a").stream().anyMatch(BatchFrame.Activation.class::isInstance) ? "a" : "b";
        var steps = new AtomicInteger();
        swarm.onFrame = frame -> {
            if (frame instanceof BatchFrame.Activation && steps.incrementAndGet() == 3) {
                swarm.running(last).peers().close();
                swarm.liftMemoryLimit(last.equals("a") ? "b" : "a");
            }
        };
        String trace = "2".repeat(32);
        assertEquals(
                TOKENS, complete(standby, trace).at("/usage/completion_tokens").asInt());
        List<Received> spans = of(
                trace,
                collector.await(all ->
                        of(trace, all).stream().anyMatch(span -> span.name().startsWith("text_completion"))));
        assertEquals(
                named("text_completion stories.gguf", spans).id(),
                named("failover", spans).parent());
    }

    private void theDashboardAndThePageNameRealMetrics() throws Exception {
        String metrics = swarm.http("/metrics", "");
        for (String line : List.of(
                "shoal_coordinator_state{state=\"serving\"} 1",
                "shoal_nodes{state=\"serving\"} 1",
                "shoal_generations_queued{model=\"stories.gguf\"} 0",
                "shoal_time_per_output_token_seconds_count 2")) {
            assertTrue(metrics.lines().anyMatch(line::equals), () -> line + " is missing in " + metrics);
        }
        assertFalse(found("(?m)^(shoal_failovers_total.* [1-9])", metrics).isEmpty(), metrics);
        Set<String> unknown = found("(shoal_\\w+)", Files.readString(REPOSITORY.resolve("config/grafana/shoal.json")));
        assertFalse(unknown.isEmpty());
        unknown.removeAll(found("(?m)^(shoal_\\w+)", metrics));
        assertEquals(Set.of(), unknown, "the dashboard asks for these, and /metrics lacks them");

        Set<String> undocumented = found("# TYPE (\\w+?)(?:_max)? ", metrics);
        undocumented.removeAll(
                found("`(shoal_\\w+)", Files.readString(REPOSITORY.resolve("docs/operate/MONITORING.md"))));
        assertEquals(Set.of(), undocumented, "docs/operate/MONITORING.md lacks these");
    }

    private JsonNode complete(String api, String trace) throws Exception {
        String body = "{\"prompt\":\"" + PROMPT + "\",\"temperature\":0,\"max_tokens\":" + TOKENS + "}";
        HttpResponse<String> response = http.send(
                HttpRequest.newBuilder(URI.create(api + "/completions"))
                        .header("Content-Type", "application/json")
                        .header("traceparent", "00-" + trace + "-" + CALLER + "-01")
                        .POST(HttpRequest.BodyPublishers.ofString(body))
                        .build(),
                HttpResponse.BodyHandlers.ofString());
        assertEquals(200, response.statusCode(), response::body);
        return JsonMapper.shared().readTree(response.body());
    }

    private int status(String url) throws Exception {
        return http.send(HttpRequest.newBuilder(URI.create(url)).build(), HttpResponse.BodyHandlers.discarding())
                .statusCode();
    }

    private String probes() {
        return "http://127.0.0.1:" + last("the coordinator answers probes at TCP port (\\d+)");
    }

    /** Waits for the next log line of this pattern, and returns its group. */
    private String last(String pattern) {
        return swarm.log.awaitLine(pattern).getLast().replaceFirst(pattern, "$1");
    }

    private static Set<String> found(String pattern, String text) {
        return Pattern.compile(pattern)
                .matcher(text)
                .results()
                .map(match -> match.group(1))
                .collect(Collectors.toCollection(TreeSet::new));
    }

    private static List<Received> of(String trace, List<Received> spans) {
        return spans.stream().filter(span -> span.trace().equals(trace)).toList();
    }

    private static Received named(String name, List<Received> spans) {
        return spans.stream()
                .filter(span -> span.name().equals(name))
                .findFirst()
                .orElseThrow(() -> new AssertionError("there is no span " + name + " among " + spans));
    }

    private static String path(Received span, List<Received> spans) {
        return span.parent().equals(CALLER)
                ? span.name()
                : spans.stream()
                                .filter(each -> each.id().equals(span.parent()))
                                .findFirst()
                                .map(parent -> path(parent, spans))
                                .orElse("?")
                        + " > " + span.name();
    }
}
