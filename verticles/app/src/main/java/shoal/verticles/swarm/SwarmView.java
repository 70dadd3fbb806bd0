package shoal.verticles.swarm;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.member.Member;
import shoal.codec.member.Roster;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Right;
import shoal.codec.wire.StreamKind;
import shoal.verticles.api.routing.ProxyClient;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.launcher.RoleProcess;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.Peers;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** What one machine can tell about its swarm, as the JSON of {@code shoal status}. */
public final class SwarmView {
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    private final Peers peers;
    private final SwarmBook book;
    private final ProxyClient proxy;
    private final Context loop;
    private final CommandBus bus;
    private final @Nullable String page;

    SwarmView(RoleProcess.Running node, SwarmBook book, @Nullable String page) {
        this.book = book;
        this.page = page;
        peers = node.peers();
        bus = node.bus();
        proxy = new ProxyClient(peers.vertx(), peers, node.bus(), node.profile(), true);
        loop = peers.vertx().getOrCreateContext();
    }

    /** Null on a machine that may not ask. */
    @Nullable String page() {
        return page;
    }

    /** The roster alone, which a machine knows also while nothing runs. */
    public static ObjectNode roster(SwarmBook book) {
        Roster roster = book.roster();
        ObjectNode json = JsonMapper.shared()
                .createObjectNode()
                .put("swarm", roster.charter().name())
                .put("private", roster.charter().isPrivate())
                .put("machine", book.name());
        ArrayNode members = json.putArray("members");
        for (Member member : roster.members()) {
            members.addObject()
                    .put("name", member.name())
                    .put("id", member.id().toHex())
                    .put(
                            "role",
                            member.equals(roster.owner())
                                    ? "owner"
                                    : member.right() == Right.COORDINATE
                                            ? "standby"
                                            : member.right().text());
        }
        return json;
    }

    /** Returns the roster, and which members are online. Any thread may call it. */
    Future<ObjectNode> members() {
        return onLoop(() -> {
            ObjectNode json = roster(book);
            List<Future<?>> calls = json.path("members")
                    .valueStream()
                    .<Future<?>>map(member -> call((ObjectNode) member))
                    .toList();

            return Future.join(calls).otherwiseEmpty().map(json);
        });
    }

    /** Adds what the coordinators report to the {@link #members}. Any thread may call it. */
    public Future<ObjectNode> status() {
        return members()
                .compose(json -> loads().map(loads ->
                        json.put("idle", loads.hasSteward() && loads.models().isEmpty())))
                .compose(json -> models().map(models -> {
                    models.forEach(this::name);
                    json.put("page", page).putArray("models").addAll(models);
                    return json;
                }));
    }

    /** The answers of {@code /v1/shoal/nodes}, one for each model; none for a member that may not ask. */
    public Future<List<JsonNode>> models() {

        return book.right().includes(Right.ASK)
                ? onLoop(() -> proxy.askEachModelHereToo("/v1/shoal/nodes"))
                : Future.succeededFuture(List.of());
    }

    public Future<Local.Loads> loads() {
        return onLoop(() -> bus.ask(Addresses.LOADS, new Local.AskLoaded()))
                .otherwise(new Local.Loads(false, List.of()));
    }

    /** A pulled model's file has a name that no person has typed. */
    private void name(JsonNode told) {
        book.models().all().stream()
                .filter(model ->
                        !model.kept() && model.file().equals(told.path("model").asString("")))
                .forEach(model -> ((ObjectNode) told).put("name", model.name()));
    }

    private Future<?> call(ObjectNode member) {
        NodeId id = NodeId.parse(member.path("id").asString());
        member.put("online", id.equals(book.machine()));
        return id.equals(book.machine())
                ? Future.succeededFuture()
                : peers.connect(id)
                        .compose(peer -> peer.ask(StreamKind.DHT, new Frame.Ping(), CALL_TIMEOUT)
                                .map(peer))
                        .timeout(CALL_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                        .onSuccess(peer -> member.put("online", true)
                                .put("way", peer.way().toString())
                                .put("why", peer.way().why()));
    }

    private <T> Future<T> onLoop(Supplier<Future<T>> task) {
        Promise<T> done = Promise.promise();
        loop.runOnContext(_ -> task.get().onComplete(done));
        return done.future();
    }
}
