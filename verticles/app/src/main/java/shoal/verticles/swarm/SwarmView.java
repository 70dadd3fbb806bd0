package shoal.verticles.swarm;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.member.Member;
import shoal.codec.member.Roster;
import shoal.codec.residency.CoordinatorCard;
import shoal.codec.residency.SwarmPicture;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.client.CoordinatorPages;
import shoal.verticles.config.Profile;
import shoal.verticles.launcher.RoleProcess;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.Peers;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** What one machine can tell about its swarm, as the JSON of {@code shoal status}. */
public final class SwarmView {
    private final Peers peers;
    private final SwarmBook book;
    private final String software;
    private final Context loop;
    private final CommandBus bus;
    private final @Nullable String page;
    private final Profile.Api api;

    SwarmView(RoleProcess.Running node, SwarmBook book, @Nullable String page, String software) {
        this.software = software;
        this.book = book;
        this.page = page;
        api = node.profile().api();
        peers = node.peers();
        bus = node.bus();
        loop = peers.vertx().getOrCreateContext();
    }

    /** Null on a machine that may not ask. */
    @Nullable String page() {
        return page;
    }

    /** Where the page is served: {@code page}, null without one, and what holds for other devices. Any thread may call it. */
    public Future<ObjectNode> pages() {
        ObjectNode json = JsonMapper.shared().createObjectNode().put("page", page);
        return page == null
                ? Future.succeededFuture(json)
                : onLoop(() -> bus.ask(Addresses.ENTRANCE, false)).map(entrance -> {
                    boolean isOpen = entrance.whyLocal() == null;
                    boolean isShut = !isOpen && book.people().isOpen();
                    return json.put("page", api.isLoopback() ? page : entrance.plain())
                            .put("lan_page", isOpen ? entrance.plain() : null)
                            .put("secure_page", entrance.secure())
                            .put(
                                    "page_trouble",
                                    entrance.trouble() == null && isShut ? entrance.whyLocal() : entrance.trouble());
                });
    }

    /** The roster alone, which a machine knows also while nothing runs. */
    public static ObjectNode roster(SwarmBook book, String software) {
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
                    .put("administrator", book.administration().administrators().contains(member))
                    .put(
                            "version",
                            member.id().equals(book.machine())
                                    ? software.replaceFirst("^shoal ", "")
                                    : book.versions().of(member.id()))
                    .put("must_upgrade", book.toUpgrade().contains(member))
                    .put(
                            "role",
                            book.administration().hasOwner() && member.equals(roster.owner())
                                    ? "owner"
                                    : member.right() == Right.COORDINATE
                                            ? "standby"
                                            : member.right().text());
        }
        return json;
    }

    /** Returns the roster, and which members are online. Any thread may call it. */
    Future<ObjectNode> members() {
        return picture(true).compose(this::members);
    }

    private Future<ObjectNode> members(SwarmPicture swarm) {
        return peers.connected().map(connected -> {
            ObjectNode json = roster(book, software);
            for (JsonNode member : json.path("members")) {
                NodeId id = NodeId.parse(member.path("id").asString());
                boolean isOn = swarm.presence(id) == SwarmPicture.Presence.ON;
                ObjectNode row = ((ObjectNode) member).put("online", isOn);
                connected.stream()
                        .filter(peer -> isOn
                                && peer.id().equals(id)
                                && peer.role() != Role.CLIENT
                                && !id.equals(book.machine()))
                        .limit(1)
                        .forEach(peer -> row.put("way", peer.way().toString())
                                .put("why", peer.way().why()));
            }
            return json;
        });
    }

    /** Adds what the coordinators report to the {@link #members}. Any thread may call it. */
    public Future<ObjectNode> status() {
        return picture(true)
                .compose(swarm -> members(swarm)
                        .compose(json -> models(swarm).map(models -> {
                            models.forEach(this::name);
                            json.put("idle", swarm.hasSteward() && swarm.loads().isEmpty())
                                    .putArray("models")
                                    .addAll(models);
                            return json;
                        })))
                .compose(json -> pages().map(json::setAll));
    }

    /** The answers of {@code /v1/shoal/nodes}, one for each model; none for a member that may not ask. */
    public Future<List<JsonNode>> models(SwarmPicture swarm) {
        List<CoordinatorCard> asked = book.right().includes(Right.ASK) ? swarm.speakers() : List.of();
        return onLoop(() -> CoordinatorPages.ofEach(peers, asked, "/v1/shoal/nodes", "", CoordinatorPages.USUAL_BYTES));
    }

    /** As {@link CommandBus#picture}, on any thread. */
    public Future<SwarmPicture> picture(boolean confirmed) {
        return onLoop(() -> bus.picture(confirmed));
    }

    /** A pulled model's file has a name that no person has typed. */
    private void name(JsonNode told) {
        book.models().all().stream()
                .filter(model ->
                        !model.kept() && model.file().equals(told.path("model").asString("")))
                .forEach(model -> ((ObjectNode) told).put("name", model.name()));
    }

    private <T> Future<T> onLoop(Supplier<Future<T>> task) {
        Promise<T> done = Promise.promise();
        loop.runOnContext(_ -> task.get().onComplete(done));
        return done.future();
    }
}
