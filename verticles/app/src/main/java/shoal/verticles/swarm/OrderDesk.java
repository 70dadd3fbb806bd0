package shoal.verticles.swarm;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.member.InvitationCode;
import shoal.codec.models.ModelEntry;
import shoal.codec.models.ModelFiles;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Right;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.Local;
import shoal.verticles.identity.LocalProof;
import shoal.verticles.launcher.RoleProcess;
import shoal.verticles.membership.Administrator;
import shoal.verticles.membership.MembershipVerticle;
import shoal.verticles.membership.SwarmBook;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Carries out what this machine's user asks with {@code status}, {@code members}, {@code invite}, {@code remove} and {@code leave}. */
final class OrderDesk extends VerticleBase {
    private static final Duration OWNER_TIMEOUT = Duration.ofSeconds(5);

    private static final Duration HEADER_TIMEOUT = Duration.ofSeconds(20);

    /** The process ends with the membership, so the answer gets a head start. */
    private static final Duration LAST_ANSWER = Duration.ofMillis(300);

    private final RoleProcess.Running node;
    private final SwarmBook book;
    private final SwarmView view;
    private final Departure departure;
    private final CompletionStage<?> started;

    /** @param started completes once the console has said how the start went */
    OrderDesk(
            RoleProcess.Running node, SwarmBook book, SwarmView view, Departure departure, CompletionStage<?> started) {
        this.started = started;
        this.node = node;
        this.book = book;
        this.view = view;
        this.departure = departure;
    }

    @Override
    public Future<?> start() {
        new CapacitySurvey(node, book).answerMembers();
        node.bus()
                .answerLocally(
                        Addresses.ORDER,
                        text -> carryOut(JsonMapper.shared().readTree(text)).map(JsonNode::toString));
        return Future.succeededFuture();
    }

    private Future<ObjectNode> carryOut(JsonNode order) {
        ObjectNode answer = JsonMapper.shared().createObjectNode();
        var people = new PeopleDesk(node.bus(), book.people());
        return switch (order.path("order").asString("")) {
            case "status" -> view.status();
            case "capacities" -> new CapacitySurvey(node, book).all(order.path("types"));
            case "members" -> view.members().map(json -> json.put("may_invite", book.isAdministrator()));
            case "page" ->
                Future.succeededFuture(answer.put("page", view.page())
                        .put("own_page", view.page() instanceof String page ? LocalProof.ownPage(page) : null)
                        .put("key_file", keyFile()));
            case "started" -> Future.fromCompletionStage(started, context).map(answer);
            case "header" -> header(order.path("model").asString("")).map(path -> answer.put("path", path));
            case "invite" -> vertx.executeBlocking(() -> invite(order, answer));
            case "withdraw" ->
                vertx.executeBlocking(() -> {
                    new Administrator(book)
                            .withdraw(order.path("tickets")
                                    .valueStream()
                                    .map(ticket -> Hash256.parse(ticket.asString()))
                                    .collect(Collectors.toSet()));
                    return answer;
                });
            case "remove" ->
                vertx.executeBlocking(() -> answer.put(
                        "name",
                        new Administrator(book)
                                .remove(order.path("member").asString())
                                .name()));
            case "appoint" ->
                vertx.executeBlocking(() -> answer.put(
                        "name",
                        new Administrator(book)
                                .appoint(order.path("member").asString())
                                .name()));
            case "dismiss" ->
                vertx.executeBlocking(() -> answer.put(
                        "name",
                        new Administrator(book)
                                .dismiss(order.path("member").asString())
                                .name()));
            case "people" -> Future.succeededFuture(PeopleDesk.list(book.people()));
            case "add-person" ->
                view.page() == null && book.isAdministrator()
                        ? Future.failedFuture(
                                "this machine serves no page. Add people at another administrator, or: shoal config set api.enabled true")
                        : people.add(vertx, order);
            case "set-person" -> vertx.executeBlocking(() -> people.set(order));
            case "remove-person" -> vertx.executeBlocking(() -> people.remove(order));
            case "configure" ->
                vertx.executeBlocking(() -> {
                    new Administrator(book)
                            .configure(
                                    order.path("key").asString(),
                                    order.path("value").toString());
                    return answer;
                });
            case "setting" ->
                vertx.executeBlocking(
                        () -> answer.put("holds", apply(order.path("key").asString(), order.path("value"))));
            case "variables" ->
                Future.succeededFuture(
                        JsonMapper.shared().valueToTree(Variables.ofProcess().ofDownloads()));
            case "leave" -> leave().map(told -> answer.put("owner_told", told));
            default ->
                Future.failedFuture(
                        "the running Shoal does not know this order. Start it again, so that both are of one version.");
        };
    }

    /** Returns false for a setting that only a new start can apply. */
    private boolean apply(String key, JsonNode value) throws IOException {
        if (key.equals("store.quotaBytes")) {
            node.store().limit(value.asLong());
            if (value.asLong() == 0) {
                node.store().keepReserve();
            }
        } else if (key.equals("api.keepAliveSeconds")) {
            node.bus().tell(Addresses.KEEP_ALIVE, value.asInt());
        } else if (SettingScope.of(key) == SettingScope.SWARM
                && book.isOwner()
                && !book.roster().charter().isPrivate()) {
            new Administrator(book)
                    .amend(charter -> charter.withSetting(key, value.toString())); // The models load anew.
        } else {
            return false;
        }
        return true;
    }

    /** Where a file with the model's header lies; empty if no machine has sent it in time. */
    private Future<String> header(String model) {
        if (!(book.models().list().find(model).map(ModelEntry::files).orElse(null) instanceof ModelFiles files)) {
            return Future.succeededFuture("");
        }
        var wish = new Local.FetchFile(
                files.root(),
                files.weights().name(),
                List.of(),
                new Local.Part.Header(),
                files.weights().size(),
                null);
        return node.bus()
                .ask(Addresses.FETCH, wish)
                .map(fetched -> fetched.path().toAbsolutePath().toString())
                .timeout(HEADER_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .otherwise("");
    }

    private @Nullable String keyFile() {
        String file = node.profile().api().keyFile();
        return file == null ? null : Path.of(file).toAbsolutePath().toString();
    }

    private ObjectNode invite(JsonNode order, ObjectNode answer) throws IOException {
        Right right = Right.valueOf(order.path("right").asString());
        boolean mayCoordinate = order.path("may_coordinate").asBoolean(true) && right.includes(Right.COMPUTE);
        InvitationCode code = new Administrator(book)
                .invite(
                        right,
                        Duration.ofSeconds(order.path("seconds").asLong()),
                        order.path("uses").asInt(),
                        mayCoordinate,
                        node.peers().advertised());
        return answer.put("code", code.text())
                .put("id", Hash256.sha256(code.ticket().duplicate()).toShortHex())
                .put("may_coordinate", mayCoordinate);
    }

    /** Others take the layers over first, so that no answer waits. Completes with whether an administrator has heard of it. */
    private Future<Boolean> leave() {
        if (book.isOwner()) {
            return Future.failedFuture("the owner cannot leave its swarm.");
        }
        departure.begin();
        return node.bus()
                .ask(Addresses.LEAVE, new Local.Leave())
                .transform(_ -> tellLeaving())
                .map(true)
                .otherwise(false)
                .onComplete(_ -> vertx.setTimer(
                        LAST_ANSWER.toMillis(),
                        _ -> vertx.executeBlocking(() -> {
                                    book.end();
                                    return null;
                                })
                                .onComplete(_ -> departure.answered())));
    }

    private Future<?> tellLeaving() {
        Future<Frame> told = Future.failedFuture("no administrator answers");
        for (NodeId id : book.administrators()) {
            told = id.equals(book.machine())
                    ? told
                    : told.recover(_ -> node.peers()
                            .connect(id)
                            .compose(peer -> peer.ask(StreamKind.MEMBERS, MembershipVerticle.LEAVING, OWNER_TIMEOUT))
                            .timeout(OWNER_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS));
        }
        return told;
    }
}
