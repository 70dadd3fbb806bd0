package shoal.verticles.api.kept;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.OptionalLong;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.MalformedException;
import shoal.codec.people.Person;
import shoal.codec.serving.Users;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.Fields;
import shoal.verticles.api.http.JsonBodies;
import shoal.verticles.api.http.Keys;
import shoal.verticles.api.http.Replies;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.api.routing.ProxyServer;
import shoal.verticles.membership.PeopleBook;
import shoal.verticles.peer.Peers;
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

    private final Vertx vertx;
    private final ProxyServer server;
    private final ModelRouter models;
    private final JsonBodies bodies;
    private final @Nullable PeopleBook people;
    private final AnswerShelf shelf = new AnswerShelf(AnswerShelf.CAPACITY);
    private final AnswerCopies copies;

    /** @param people null in a role's process */
    public KeptRoutes(
            Peers peers,
            String cluster,
            ProxyServer server,
            ModelRouter models,
            JsonBodies bodies,
            @Nullable PeopleBook people) {
        vertx = peers.vertx();
        this.server = server;
        this.models = models;
        this.bodies = bodies;
        this.people = people;
        copies = new AnswerCopies(peers, cluster, shelf, this::write);
    }

    /** Call it before the routes of OpenAI's API are mounted. */
    public void mount(Router router, Duration keepAlive) {
        copies.followHolders();
        router.post().handler(this::recogniseWriter);
        router.post(PATH + ":id").handler(this::begin);
        router.get(PATH + ":id").handler(this::follow);
        router.post(PATH + ":id/stop").handler(this::stop);
        router.post(PATH + ":id/copy").handler(this::copy);
        vertx.setPeriodic(keepAlive.toMillis(), _ -> {
            shelf.tidy(System.nanoTime());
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
                .filter(each -> Users.isPerson(each.user) && person(each.user) == null)
                .forEach(KeptAnswer::stop);
    }

    private @Nullable Person person(String user) {
        OptionalLong id = Person.idOf(user);
        return people == null || id.isEmpty() ? null : people.all().persons().get(id.getAsLong());
    }

    private void recogniseWriter(RoutingContext request) {
        if (request.request().getHeader(AnswerWriter.HEADER) instanceof String header) {
            String[] words = header.split(" ", 2);
            if (words.length < 2
                    || !(shelf.writerOf(words[0]) instanceof AnswerWriter writer)
                    || !MessageDigest.isEqual(
                            writer.secret.getBytes(StandardCharsets.UTF_8),
                            words[1].getBytes(StandardCharsets.UTF_8))) {
                throw unknown();
            }
            writer.mark(request);
            if (person(writer.user()) instanceof Person person) {
                Keys.actAs(request, person);
            }
        }
        request.next();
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
                .compose(body -> bodies.onWorker(request, () -> transcript(body)))
                .map(transcript -> {
                    if (shelf.find(id, user) instanceof KeptAnswer known) {
                        return known;
                    }
                    models.requireOpen(request);
                    KeptAnswer answer = shelf.add(new KeptAnswer(id, user, transcript));
                    write(answer);
                    return answer;
                })
                .onFailure(request::fail)
                .onSuccess(answer -> answer.listen(request.response()));
    }

    private static Transcript transcript(ObjectNode body) {
        for (String field : NOT_KEPT) {
            if (body.hasNonNull(field)) {
                throw ApiException.wrong(field, "a kept answer is only text; leave " + field + " out");
            }
        }
        if (!body.has("messages")) {
            Fields.text(body, "", "prompt");
        }
        body.put("stream", true).putObject("stream_options").put("include_usage", true);
        return new Transcript(
                AnswerWriter.PATHS.get(body.has("messages") ? 0 : 1),
                JsonMapper.shared().writeValueAsBytes(body));
    }

    private void write(KeptAnswer answer) {
        var writer = new AnswerWriter(vertx, server, answer);
        answer.writer = writer;
        writer.start();
        copies.spread(answer);
    }

    private void follow(RoutingContext request) {
        String id = request.pathParam("id");
        String user = models.pictures().user(request);
        if (!ID.matcher(id).matches()) {
            request.next();
        } else if (shelf.find(id, user) instanceof KeptAnswer answer) {
            answer.listen(request.response());
        } else if (models.pictures().isForwarded(request)) {
            request.fail(unknown());
        } else {
            copies.askAll(id, "copy", user)
                    .compose(found -> found.isEmpty()
                            ? Future.failedFuture(unknown())
                            : models.proxy()
                                    .handOn(
                                            request,
                                            Collections.max(
                                                            found,
                                                            Comparator.comparingInt(each -> each.json()
                                                                    .path("reach")
                                                                    .asInt(0)))
                                                    .machine()))
                    .onFailure(request::fail);
        }
    }

    private void stop(RoutingContext request) {
        String id = id(request);
        String user = models.pictures().user(request);
        if (shelf.find(id, user) instanceof KeptAnswer known) {
            known.stop();
        } else {
            var early = new KeptAnswer(id, user, new Transcript());
            early.stop();
            shelf.add(early);
        }
        if (!models.pictures().isForwarded(request)) {
            var _ = copies.askAll(id, "stop", user);
        }
        Replies.write(request, 200, Replies.object());
    }

    private void copy(RoutingContext request) {
        if (!models.pictures().isForwarded(request) || !(request.body().buffer() instanceof Buffer message)) {
            throw ApiException.of(403, "permission_error", "only the swarm's machines send copies of answers");
        }
        try {
            Replies.write(
                    request,
                    200,
                    copies.receive(id(request), models.pictures().user(request), new ByteCursor(message.getBytes())));
        } catch (MalformedException wrong) {
            throw ApiException.refused("that is no copy of an answer: " + wrong.getMessage());
        }
    }
}
