package shoal.verticles.machine;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.models.Supply;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.client.CoordinatorHttpClient;
import shoal.verticles.config.Profile;
import shoal.verticles.launcher.Machine;
import shoal.verticles.machine.client.RecordReplies;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** What one machine can tell about its swarm, for {@code shoal status}. */
final class SwarmView {
    private final PeerNetwork peers;
    private final LocalSwarmRecords book;
    private final String software;
    private final Context loop;
    private final CommandBus bus;
    private final @Nullable String page;
    private final Profile.Api api;
    private final MachineWarnings warnings;

    SwarmView(Machine machine, LocalSwarmRecords book, @Nullable String page, String software) {
        Machine.Running node = machine.running();
        this.software = software;
        this.book = book;
        this.page = page;
        api = machine.profile().api();
        warnings = new MachineWarnings(machine);
        peers = node.peers();
        bus = node.bus();
        loop = peers.vertx().getOrCreateContext();
    }

    /** Null on a machine that may not ask. */
    @Nullable String page() {
        return page;
    }

    /** Where the page is served. Any thread may call it. */
    Future<Reply.Pages> pages() {
        return page == null
                ? Future.succeededFuture(new Reply.Pages(null, null, null, null, null))
                : onLoop(() -> bus.ask(BusAddresses.ENTRANCE, false)).map(entrance -> {
                    boolean isOpen = entrance.whyLocal() == null;
                    boolean isShut = !isOpen && book.people().isOpen();
                    return new Reply.Pages(
                            api.isLoopback() ? page : entrance.plain(),
                            isOpen ? entrance.plain() : null,
                            entrance.lasting(),
                            entrance.secure(),
                            entrance.trouble() == null && isShut ? entrance.whyLocal() : entrance.trouble());
                });
    }

    /** Returns the roster, which members are online, and what they have. Any thread may call it. */
    Future<Reply.Members> members() {
        // Each open page asks this every few seconds. In a large swarm, the survey that they share also finds who is
        // on.
        boolean isSmall = !book.roster().isLarge();
        return copies(false)
                .compose(copies -> clusterState(isSmall)
                        .compose(this::members)
                        .map(roster -> new Reply.Members(roster, book.isAdministrator(), copies)));
    }

    private Future<List<Reply.Copies>> copies(boolean isFresh) {
        return onLoop(() -> bus.ask(BusAddresses.COPIES, isFresh)).otherwise(List.of());
    }

    private Future<Reply.Roster> members(ClusterState swarm) {
        return peers.connected()
                .map(connected -> RecordReplies.roster(book, member -> {
                    NodeId id = member.id();
                    boolean isOn = swarm.presence(id) == ClusterState.Presence.ON
                            || book.versions().runsOther(id);
                    PeerConnection link = connected.stream()
                            .filter(peer -> peer.id().equals(id) && peer.role() != Role.CLIENT)
                            .findFirst()
                            .orElse(null);
                    return RecordReplies.row(
                            book, software, member, isOn, isOn && !id.equals(book.machine()) ? link : null);
                }));
    }

    /** Adds what the coordinators report to the {@link #members}. Any thread may call it. */
    Future<Reply.Status> status() {
        Future<List<Reply.Copies>> copies = copies(true);
        return clusterState(true)
                .compose(swarm -> members(swarm)
                        .compose(roster -> answers(swarm).compose(models -> {
                            Future<List<Reply.Warning>> warned =
                                    warnings.ofMembers(roster).otherwise(List.of());
                            models.forEach(this::name);
                            boolean isIdle = swarm.hasSteward() && swarm.loads().isEmpty();
                            return Future.join(models.stream()
                                            .map(this::blameFiles)
                                            .toList())
                                    .transform(_ -> pages())
                                    .compose(pages -> Future.all(copies, warned)
                                            .map(_ -> new Reply.Status(
                                                    roster,
                                                    isIdle,
                                                    models,
                                                    pages,
                                                    copies.result(),
                                                    MachineWarnings.withDifferences(
                                                            warned.result(), ModelStatus.read(models)))));
                        })));
    }

    /** The answers of {@code /v1/shoal/nodes}, one for each model; none for a member that may not ask. */
    Future<List<ModelStatus>> models(ClusterState swarm) {
        return answers(swarm).map(ModelStatus::read);
    }

    /** {@code status --json} passes them on whole. */
    private Future<List<JsonNode>> answers(ClusterState swarm) {
        List<CoordinatorStatus> asked = book.right().includes(Right.ASK) ? swarm.speakers() : List.of();
        return onLoop(() ->
                CoordinatorHttpClient.ofEach(peers, asked, "/v1/shoal/nodes", "", CoordinatorHttpClient.USUAL_BYTES));
    }

    /** As {@link CommandBus#clusterState}, on any thread. */
    Future<ClusterState> clusterState(boolean confirmed) {
        return onLoop(() -> bus.clusterState(confirmed));
    }

    /** A coordinator says that a node opens its layers for as long as that looks for their source. */
    private Future<?> blameFiles(JsonNode told) {
        return told.path("ready").asBoolean(false)
                ? Future.succeededFuture()
                : bus.ask(BusAddresses.SUPPLY, told.path("model").asString(""))
                        .map(supply -> supply.kind() == Supply.Kind.AWAY || supply.kind() == Supply.Kind.LOST
                                ? ((ObjectNode) told)
                                        .put("reason", "it waits for its files.")
                                        .put("remedy", "")
                                : told);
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

    /** As {@link CommandBus#await}. */
    <T> T await(Future<T> future) {
        return bus.await(future);
    }
}
