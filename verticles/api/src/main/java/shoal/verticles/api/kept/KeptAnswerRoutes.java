package shoal.verticles.api.kept;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.core.kept.AnswerCopy;
import shoal.core.kept.AnswerCopyInput;
import shoal.core.kept.AnswerReplicationReply;
import shoal.core.kept.AnswerReplicationRequest;
import shoal.core.kept.AnswerRequestContext;
import shoal.core.kept.AnswerTranscript;
import shoal.core.serving.Users;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiKeyAuthenticator;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.HttpResourceBudget;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.openai.OpenAiRoutes;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.trace.Tracer;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** The routes of kept answers: resumable streams whose id the client chooses. They run until they end or are stopped, and are kept for a day. */
public final class KeptAnswerRoutes {
    /** The page gives a stream up after four beats have failed to come. */
    private static final long BEAT_MILLIS = 1000;

    static final String PATH = "/v1/shoal/streams/";

    /** Among those who are no person, to know an id is the right to read it. */
    private static final Pattern ID = Pattern.compile("kept-[0-9a-f]{32}");

    /** Only the text of one answer is kept. */
    private static final List<String> NOT_KEPT =
            List.of("tools", "functions", "n", "echo", "logprobs", "top_logprobs", "receipt");

    /** An answer that is being written is worth more than a longer one that is not. */
    private static final long LIVE = 1L << Integer.SIZE;

    private final Vertx vertx;
    private final ModelRouter models;
    private final JsonBodyParser bodies;
    private final KeptAnswerPermissions askers;
    private final StandbyTransport standbys;
    private final AnswerCopyDriver copies;
    private final KeptAnswerStore shelf;

    public KeptAnswerRoutes(
            PeerNetwork peers,
            String cluster,
            OpenAiRoutes completions,
            JsonBodyParser bodies,
            HttpResourceBudget budget,
            ApiMetrics metrics,
            Tracer tracer,
            KeptAnswerPermissions askers) {
        vertx = peers.vertx();
        models = completions.models();
        this.bodies = bodies;
        this.askers = askers;
        standbys = new StandbyTransport(peers, cluster, models.clusterView());
        copies = new AnswerCopyDriver(
                vertx,
                standbys,
                new BackgroundGeneration.Shared(vertx, bodies, budget, completions, metrics, tracer, askers::person));
        shelf = copies.shelf();
    }

    /** Call it before the routes of OpenAI's API are mounted. */
    public void mount(Router router, Duration keepAlive) {
        standbys.onConnect(copies::resendTo);
        router.post(PATH + ":id").handler(this::begin);
        router.get(PATH + ":id").handler(this::follow);
        router.post(PATH + ":id/stop").handler(this::stop);
        router.post(PATH + ":id/copy").handler(this::copy);
        vertx.setPeriodic(keepAlive.toMillis(), _ -> {
            shelf.tidy(StateMachineDriver.nowNanos());
            shelf.all().forEach(KeptAnswer::keepAlive);
        });
    }

    /** Leaves the running answers to their copies. */
    public void close() {
        shelf.all().forEach(shelf::remove);
    }

    /** Call it after each change of the people. */
    public void endRemoved() {
        shelf.all().stream()
                .filter(each -> askers.isGone(each.user) || isLockedOut(each))
                .forEach(each -> copies.feed(each, new AnswerCopyInput.Stop()));
    }

    /** A finished answer costs nothing more, and stays for its person's other devices. */
    private boolean isLockedOut(KeptAnswer answer) {
        return !answer.isOver() && askers.isLockedOut(answer.replica.origin());
    }

    private KeptAnswer add(
            String id,
            String user,
            AnswerTranscript.Question question,
            AnswerRequestContext origin,
            AnswerCopyInput first) {
        var answer = new KeptAnswer(id, user, new AnswerCopy(models.proxy().own(), question, origin));
        copies.add(answer, first);
        if (isLockedOut(answer)) {
            copies.feed(answer, new AnswerCopyInput.Stop());
        }
        return answer;
    }

    private static ApiException unknown() {
        return ApiException.notFound("no machine that is on keeps this answer. Ask again");
    }

    private static String id(RoutingContext request) {
        if (!ID.matcher(request.pathParam("id")).matches()) {
            throw ApiException.refused("the id of a kept answer is kept- and 32 random hexadecimal digits");
        }
        return request.pathParam("id");
    }

    private void begin(RoutingContext request) {
        String id = id(request);
        String user = models.clusterView().user(request);
        bodies.read(request)
                .compose(body -> bodies.onWorker(request, () -> question(body)))
                .map(question -> {
                    RequestFootprint.of(request)
                            .clear(); // The writer counts the question, also when the client has left.
                    if (shelf.find(id, user) instanceof KeptAnswer known) {
                        return known;
                    }
                    models.requireOpen(request);
                    return add(
                            id,
                            user,
                            question,
                            askers.originNow(ApiKeyAuthenticator.deviceOf(request)),
                            new AnswerCopyInput.Begin());
                })
                .onFailure(request::fail)
                .onSuccess(answer -> listen(answer, request));
    }

    private void listen(KeptAnswer answer, RoutingContext request) {
        answer.listen(request.response());
        vertx.setPeriodic(BEAT_MILLIS, timer -> {
            if (!answer.beat(request.response())) {
                vertx.cancelTimer(timer);
            }
        });
    }

    private static AnswerTranscript.Question question(ObjectNode body) {
        for (String field : NOT_KEPT) {
            if (body.hasNonNull(field)) {
                throw ApiException.wrong(field, "a kept answer is only text; leave " + field + " out");
            }
        }
        if (!body.has("messages")) {
            RequestFields.text(body, "", "prompt");
        }
        body.put("stream", true).putObject("stream_options").put("include_usage", true);
        return new AnswerTranscript.Question(
                body.has("messages") ? AnswerTranscript.CHAT : AnswerTranscript.COMPLETION,
                ByteBuffer.wrap(JsonMapper.shared().writeValueAsBytes(body)));
    }

    private void follow(RoutingContext request) {
        String id = request.pathParam("id");
        String user = models.clusterView().user(request);
        if (!ID.matcher(id).matches()) {
            request.next();
            return;
        }
        boolean looksHere = models.clusterView().isForwarded(request)
                || shelf.find(id, user) instanceof KeptAnswer own && !own.replica.isStale();
        (looksHere
                        ? Future.succeededFuture(Map.<NodeId, AnswerReplicationReply>of())
                        : standbys.askAll(id + "/copy", user))
                .compose(others -> serve(request, shelf.find(id, user), others))
                .onFailure(request::fail);
    }

    private Future<?> serve(
            RoutingContext request, @Nullable KeptAnswer own, Map<NodeId, AnswerReplicationReply> others) {
        Optional<NodeId> best = others.entrySet().stream()
                .filter(each -> own == null ? worth(each.getValue()) >= 0 : worth(each.getValue()) >= LIVE)
                .max(Comparator.comparingLong(each -> worth(each.getValue())))
                .map(Map.Entry::getKey);
        if (best.isPresent()) {
            return models.proxy().handOn(request, best.get());
        }
        if (own != null) {
            listen(own, request);
            return Future.succeededFuture();
        }
        List<String> keepers = others.keySet().stream()
                .filter(each -> others.get(each) instanceof AnswerReplicationReply.Withheld)
                .map(askers::nameOf)
                .sorted()
                .toList();
        throw keepers.isEmpty()
                ? unknown()
                : ApiException.of(
                        403,
                        "kept_elsewhere",
                        "this machine may not see answers that were asked at another. Fetch this one at "
                                + String.join(" or ", keepers));
    }

    /** Orders machines by what a client would get there. It is negative for nothing. */
    private static long worth(AnswerReplicationReply reply) {
        return switch (reply) {
            case AnswerReplicationReply.Stopped() -> Long.MAX_VALUE;
            case AnswerReplicationReply.Whole _ -> Long.MAX_VALUE - 1;
            case AnswerReplicationReply.Unfinished other ->
                (other.writes() || other.follows() ? LIVE : 0) + other.reach() + 1;
            case AnswerReplicationReply.Taken _, AnswerReplicationReply.Unknown _, AnswerReplicationReply.Withheld _ ->
                -1;
        };
    }

    /** A member that may not read a person's answer may still stop it for that person, who has told it the id. */
    private void stop(RoutingContext request) {
        String id = id(request);
        String user = models.clusterView().user(request);
        if (shelf.find(id, Users.who(user)) instanceof KeptAnswer known) {
            copies.feed(known, new AnswerCopyInput.Stop());
        } else {
            add(id, user, AnswerTranscript.Question.NONE, AnswerRequestContext.ANY, new AnswerCopyInput.Stop());
        }
        if (!models.clusterView().isForwarded(request)) {
            standbys.tellAll(id + "/stop", user);
        }
        JsonResponses.write(request, 200, JsonResponses.object());
    }

    private void copy(RoutingContext request) {
        if (!(models.clusterView().forwarder(request) instanceof NodeId from)
                || !(request.body().buffer() instanceof Buffer message)) {
            throw ApiException.of(403, "permission_error", "only the swarm's machines send copies of answers");
        }
        try {
            var received = new AnswerCopyInput.Received(from, AnswerReplicationRequest.read(message.getBytes()));
            AnswerReplicationReply reply =
                    receive(id(request), models.clusterView().user(request), received);
            JsonResponses.write(request, 200, AnswerReplicationJson.write(reply));
        } catch (MalformedException wrong) {
            throw ApiException.refused("that is no copy of an answer: " + wrong.getMessage());
        }
    }

    private AnswerReplicationReply receive(String id, String user, AnswerCopyInput.Received received) {
        if (shelf.find(id, user) instanceof KeptAnswer known) {
            return copies.receive(known, received);
        }
        if (shelf.find(id, Users.who(user)) != null) {
            return new AnswerReplicationReply.Withheld();
        }
        if (!(received.message() instanceof AnswerReplicationRequest.Push push)
                || !push.delta().isSnapshot()) {
            return new AnswerReplicationReply.Unknown();
        }
        AnswerRequestContext origin =
                push.origin() instanceof AnswerRequestContext sent ? sent : askers.originNow(OptionalLong.empty());
        add(id, user, AnswerTranscript.Question.NONE, origin, received);
        return new AnswerReplicationReply.Taken();
    }
}
