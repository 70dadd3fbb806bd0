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
import shoal.codec.internal.kept.AnswerOrigin;
import shoal.codec.internal.kept.AnswerReplica;
import shoal.codec.internal.kept.CopyMessage;
import shoal.codec.internal.kept.CopyReply;
import shoal.codec.internal.kept.ReplicaInput;
import shoal.codec.internal.kept.Transcript;
import shoal.codec.serving.Users;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.Fields;
import shoal.verticles.api.http.JsonBodies;
import shoal.verticles.api.http.Keys;
import shoal.verticles.api.http.Replies;
import shoal.verticles.api.openai.OpenAiRoutes;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.driver.MachineDriver;
import shoal.verticles.peer.Peers;
import shoal.verticles.trace.Tracer;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Resumable streams whose id the client chooses. They run until they end or are stopped, and are kept for a day. */
public final class KeptRoutes {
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
    private final JsonBodies bodies;
    private final Askers askers;
    private final Standbys standbys;
    private final AnswerCopies copies;
    private final AnswerShelf shelf;

    public KeptRoutes(
            Peers peers,
            String cluster,
            OpenAiRoutes completions,
            JsonBodies bodies,
            ApiMetrics metrics,
            Tracer tracer,
            Askers askers) {
        vertx = peers.vertx();
        models = completions.models();
        this.bodies = bodies;
        this.askers = askers;
        standbys = new Standbys(peers, cluster, models.pictures());
        copies = new AnswerCopies(
                vertx, standbys, new AnswerWriter.Shared(vertx, bodies, completions, metrics, tracer, askers::person));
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
            shelf.tidy(MachineDriver.nowNanos());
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
                .forEach(each -> copies.feed(each, new ReplicaInput.Stop()));
    }

    /** A finished answer costs nothing more, and stays for its person's other devices. */
    private boolean isLockedOut(KeptAnswer answer) {
        return !answer.isOver() && askers.isLockedOut(answer.replica.origin());
    }

    private KeptAnswer add(
            String id, String user, Transcript.Question question, AnswerOrigin origin, ReplicaInput first) {
        var answer = new KeptAnswer(id, user, new AnswerReplica(models.proxy().own(), question, origin));
        copies.add(answer, first);
        if (isLockedOut(answer)) {
            copies.feed(answer, new ReplicaInput.Stop());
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
        String user = models.pictures().user(request);
        bodies.read(request)
                .compose(body -> bodies.onWorker(request, () -> question(body)))
                .map(question -> {
                    if (shelf.find(id, user) instanceof KeptAnswer known) {
                        return known;
                    }
                    models.requireOpen(request);
                    return add(id, user, question, askers.originNow(Keys.deviceOf(request)), new ReplicaInput.Begin());
                })
                .onFailure(request::fail)
                .onSuccess(answer -> answer.listen(request.response()));
    }

    private static Transcript.Question question(ObjectNode body) {
        for (String field : NOT_KEPT) {
            if (body.hasNonNull(field)) {
                throw ApiException.wrong(field, "a kept answer is only text; leave " + field + " out");
            }
        }
        if (!body.has("messages")) {
            Fields.text(body, "", "prompt");
        }
        body.put("stream", true).putObject("stream_options").put("include_usage", true);
        return new Transcript.Question(
                body.has("messages") ? Transcript.CHAT : Transcript.COMPLETION,
                ByteBuffer.wrap(JsonMapper.shared().writeValueAsBytes(body)));
    }

    private void follow(RoutingContext request) {
        String id = request.pathParam("id");
        String user = models.pictures().user(request);
        if (!ID.matcher(id).matches()) {
            request.next();
            return;
        }
        boolean looksHere = models.pictures().isForwarded(request)
                || shelf.find(id, user) instanceof KeptAnswer own && !own.replica.isStale();
        (looksHere ? Future.succeededFuture(Map.<NodeId, CopyReply>of()) : standbys.askAll(id + "/copy", user))
                .compose(others -> serve(request, shelf.find(id, user), others))
                .onFailure(request::fail);
    }

    private Future<?> serve(RoutingContext request, @Nullable KeptAnswer own, Map<NodeId, CopyReply> others) {
        Optional<NodeId> best = others.entrySet().stream()
                .filter(each -> own == null ? worth(each.getValue()) >= 0 : worth(each.getValue()) >= LIVE)
                .max(Comparator.comparingLong(each -> worth(each.getValue())))
                .map(Map.Entry::getKey);
        if (best.isPresent()) {
            return models.proxy().handOn(request, best.get());
        }
        if (own != null) {
            own.listen(request.response());
            return Future.succeededFuture();
        }
        List<String> keepers = others.keySet().stream()
                .filter(each -> others.get(each) instanceof CopyReply.Withheld)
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
    private static long worth(CopyReply reply) {
        return switch (reply) {
            case CopyReply.Stopped() -> Long.MAX_VALUE;
            case CopyReply.Whole _ -> Long.MAX_VALUE - 1;
            case CopyReply.Unfinished other -> (other.writes() || other.follows() ? LIVE : 0) + other.reach() + 1;
            case CopyReply.Taken _, CopyReply.Unknown _, CopyReply.Withheld _ -> -1;
        };
    }

    /** A member that may not read a person's answer may still stop it for that person, who has told it the id. */
    private void stop(RoutingContext request) {
        String id = id(request);
        String user = models.pictures().user(request);
        if (shelf.find(id, Users.who(user)) instanceof KeptAnswer known) {
            copies.feed(known, new ReplicaInput.Stop());
        } else {
            add(id, user, Transcript.Question.NONE, AnswerOrigin.ANY, new ReplicaInput.Stop());
        }
        if (!models.pictures().isForwarded(request)) {
            standbys.tellAll(id + "/stop", user);
        }
        Replies.write(request, 200, Replies.object());
    }

    private void copy(RoutingContext request) {
        if (!(models.pictures().forwarder(request) instanceof NodeId from)
                || !(request.body().buffer() instanceof Buffer message)) {
            throw ApiException.of(403, "permission_error", "only the swarm's machines send copies of answers");
        }
        try {
            var received = new ReplicaInput.Received(from, CopyMessage.read(message.getBytes()));
            CopyReply reply = receive(id(request), models.pictures().user(request), received);
            Replies.write(request, 200, CopyReplies.write(reply));
        } catch (MalformedException wrong) {
            throw ApiException.refused("that is no copy of an answer: " + wrong.getMessage());
        }
    }

    private CopyReply receive(String id, String user, ReplicaInput.Received received) {
        if (shelf.find(id, user) instanceof KeptAnswer known) {
            return copies.receive(known, received);
        }
        if (shelf.find(id, Users.who(user)) != null) {
            return new CopyReply.Withheld();
        }
        if (!(received.message() instanceof CopyMessage.Push push)
                || !push.delta().isSnapshot()) {
            return new CopyReply.Unknown();
        }
        AnswerOrigin origin =
                push.origin() instanceof AnswerOrigin sent ? sent : askers.originNow(OptionalLong.empty());
        add(id, user, Transcript.Question.NONE, origin, received);
        return new CopyReply.Taken();
    }
}
