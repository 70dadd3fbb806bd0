package shoal.verticles.api;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpClient;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.RequestOptions;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.text.reply.ReplyEvent;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.Role;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.StopReason;
import shoal.core.models.ModelFacts;
import shoal.verticles.api.http.HttpResourceBudget;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.membership.PeopleRecord;
import shoal.verticles.quic.QuicEndpoint;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The real HTTP server before a coordinator that keeps what it is asked, and answers with one given event for each token. */
final class ScriptedCoordinator implements AutoCloseable {
    /** @param asked what reached the coordinator */
    record Outcome(int status, String body, List<JobMessage> asked) {
        JsonNode json() {
            return JsonMapper.shared().readTree(body);
        }

        List<JsonNode> events() {
            return body.lines()
                    .filter(line -> line.contains("{"))
                    .map(line -> JsonMapper.shared().readTree(line.substring(line.indexOf('{'))))
                    .toList();
        }

        JobMessage.Prompt.Chat chat() {
            return (JobMessage.Prompt.Chat) ((JobMessage.StartGeneration) asked.getFirst()).prompt();
        }
    }

    private static final JobMessage.Tokenized PROMPT = new JobMessage.Tokenized(List.of(1), _ -> new byte[0]);

    private final Vertx vertx = Vertx.vertx();
    private final HttpClient http = vertx.createHttpClient();
    private final java.net.http.HttpClient crowd = java.net.http.HttpClient.newBuilder()
            .version(java.net.http.HttpClient.Version.HTTP_1_1)
            .build();
    private final CommandBus bus = CommandBus.install(vertx);
    private final List<JobMessage> asked = new CopyOnWriteArrayList<>();
    private final QuicEndpoint endpoint;
    private final String url;
    private volatile List<ReplyEvent> reply = List.of();
    private volatile @Nullable BlockingQueue<Held> held;

    /** A job that waits for the test, as for its turn in a batch. */
    record Held(JobMessage.Job job, Runnable compute) {}

    ScriptedCoordinator() {
        this(null, null);
    }

    ScriptedCoordinator(@Nullable PeopleRecord people, @Nullable String key) {
        this(people, key, new HttpResourceBudget());
    }

    ScriptedCoordinator(@Nullable PeopleRecord people, @Nullable String key, HttpResourceBudget budget) {
        Profile profile = new ProfileReader().set("api.port=0").read();
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0),
                List.of(),
                Role.COORDINATOR,
                profile.cluster().name(),
                null,
                "test",
                Protocol.CURRENT);
        endpoint = QuicEndpoint.open(vertx, Identity.create(), settings).await();
        var facts = new ModelFacts(
                "", 1, "llama", "F16", 1, 2048, 512, "template", List.of("completion", "embedding", "rerank"));
        FixedClusterState.answer(
                bus,
                endpoint.nodeId(),
                new StatusMessage.SwarmState(
                        "m",
                        facts,
                        true,
                        true,
                        "",
                        0,
                        List.of(),
                        false,
                        ProofMessage.AuditState.NONE,
                        List.of(),
                        true,
                        List.of(),
                        Map.of()));
        bus.answerLocally(BusAddresses.WORK, _ -> Future.succeededFuture(StatusMessage.Work.NONE));
        bus.answerLocally(BusAddresses.START_GENERATION, this::generate);
        bus.answerLocally(BusAddresses.JOURNAL, _ -> Future.succeededFuture(new JobMessage.InJournal(null)));
        bus.answerLocally(BusAddresses.TOKENIZE, wish -> {
            asked.add(wish);
            return Future.succeededFuture(PROMPT);
        });
        bus.answerLocally(BusAddresses.EMBED, wish -> {
            asked.add(wish);
            var vectors = new JobMessage.Embedded(
                    Collections.nCopies(wish.inputs().size(), new float[] {1, 2}),
                    wish.inputs().size(),
                    List.of());
            return Future.<JobMessage.EmbedOutcome>future(done -> compute(wish, () -> done.complete(vectors)));
        });
        var api = new ApiVerticle(Environment.ofProcess(), endpoint, bus, profile, key)
                .serving(people)
                .within(budget);
        vertx.deployVerticle(api).await();
        url = api.baseUrl().replace("/v1", "");
    }

    private Future<JobMessage.Admission> generate(JobMessage.StartGeneration start) {
        asked.add(start);
        compute(start, () -> write(start));
        return Future.succeededFuture(new JobMessage.GenerationAccepted("m", PROMPT, List.of()));
    }

    /** From now on, jobs are put into the returned queue, and an answer has one token. */
    BlockingQueue<Held> hold() {
        var jobs = new LinkedBlockingQueue<Held>();
        held = jobs;
        reply = List.of(new ReplyEvent.Text("Yes."));
        return jobs;
    }

    /** Later jobs are answered at once again. */
    synchronized void resume() {
        held = null;
    }

    private void compute(JobMessage.Job job, Runnable work) {
        synchronized (this) {
            if (held instanceof BlockingQueue<Held> jobs) {
                jobs.add(new Held(job, work));
                return;
            }
        }
        work.run();
    }

    /** Gives a held answer so many more tokens. */
    void tellTokens(JobMessage.Job job, int count) {
        Collections.nCopies(count, reply.getFirst())
                .forEach(event -> tellToken((JobMessage.StartGeneration) job, event));
    }

    private void tellToken(JobMessage.StartGeneration start, ReplyEvent event) {
        var logprob = new JobMessage.Logprob(5, "é".getBytes(StandardCharsets.UTF_8), -1);
        bus.tell(
                BusAddresses.generation(start.id()),
                new JobMessage.GenerationEvent.Token(
                        List.of(event),
                        start.logprobs() ? List.of(logprob, logprob) : List.of(),
                        new ChosenToken(5, -1, List.of(), SamplingState.START),
                        Provenance.NONE,
                        -1));
    }

    private void write(JobMessage.StartGeneration start) {
        reply.forEach(event -> tellToken(start, event));
        bus.tell(
                BusAddresses.generation(start.id()),
                new JobMessage.GenerationEvent.Ended(
                        List.of(), StopReason.EOS, null, reply.size(), 0, 0, 0, List.of(), 0, true, null));
    }

    /** So many requests wait for their turn. */
    int queued() {
        return crowd.sendAsync(
                        HttpRequest.newBuilder(URI.create(url + "/metrics")).build(),
                        HttpResponse.BodyHandlers.ofString())
                .join()
                .body()
                .lines()
                .filter(line -> line.startsWith("shoal_requests_waiting "))
                .mapToInt(line -> (int) Double.parseDouble(line.split(" ")[1]))
                .findFirst()
                .orElseThrow();
    }

    CommandBus bus() {
        return bus;
    }

    String url() {
        return url;
    }

    /** Reads JSON that has single quotes. */
    static JsonNode json(String text) {
        return JsonMapper.shared().readTree(text.replace('\'', '"'));
    }

    /** @param body JSON with single quotes */
    CompletableFuture<HttpResponse<String>> send(String route, String body, String... headers) {
        return crowd.sendAsync(request(route, body, headers), HttpResponse.BodyHandlers.ofString())
                .orTimeout(60, TimeUnit.SECONDS);
    }

    /** Returns the reply's lines once its head has come. */
    Stream<String> stream(String route, String body, String... headers) {
        return crowd.sendAsync(request(route, body, headers), HttpResponse.BodyHandlers.ofLines())
                .join()
                .body();
    }

    private HttpRequest request(String route, String body, String... headers) {
        var request = HttpRequest.newBuilder(URI.create(url + route))
                .POST(HttpRequest.BodyPublishers.ofString(body.replace('\'', '"')))
                .header("Content-Type", "application/json");
        return (headers.length == 0 ? request : request.headers(headers)).build();
    }

    Outcome post(String route, JsonNode body, ReplyEvent... events) {
        asked.clear();
        reply = events.length == 0 ? List.of(new ReplyEvent.Text("Yes.")) : List.of(events);
        return http.request(new RequestOptions()
                        .setMethod(HttpMethod.POST)
                        .setAbsoluteURI(url + route)
                        .putHeader("Content-Type", "application/json"))
                .compose(request -> request.send(Buffer.buffer(body.toString()))
                        .compose(answer -> answer.body()
                                .map(text -> new Outcome(answer.statusCode(), text.toString(), List.copyOf(asked)))))
                .await();
    }

    @Override
    public void close() {
        crowd.shutdownNow();
        endpoint.close().otherwiseEmpty().await();
        vertx.close().await();
    }
}
