package shoal.verticles.group;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import shoal.bridge.kernel.host.HostKernels;
import shoal.codec.base.Bounds;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.command.CommandException;
import shoal.codec.group.Assignment;
import shoal.codec.group.GroupCodec;
import shoal.codec.group.GroupMessage;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.driver.BackoffTimer;
import shoal.verticles.mesh.MeshPort;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.ModelFileStore;

/** Keeps this node in the groups that coordinators have ordered. An order ends with the coordinator's connection. */
public final class GroupVerticle extends VerticleBase {

    private static final long TEND_MILLIS = 500;
    private static final long REST_MILLIS = 60_000;

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final Profile profile;
    private final ModelFileStore store;
    private final GroupHost host;
    private final Map<NodeId, List<Assignment>> orders = new HashMap<>();
    private final Map<Assignment, Membership> memberships = new HashMap<>();
    private Surroundings around;
    private BackoffTimer tending;

    @SuppressWarnings("NullAway.Init") // the surroundings need the verticle's context
    public GroupVerticle(PeerNetwork peers, CommandBus bus, Profile profile, ModelFileStore store, GroupHost host) {
        this.peers = peers;
        this.bus = bus;
        this.profile = profile;
        this.store = store;
        this.host = host;
    }

    @Override
    public Future<?> start() {
        var port = new MeshPort(
                new Endpoint(profile.quic().host(), profile.compute().groupPort()));
        around = new Surroundings(context, peers, bus, store, host, port);
        peers.onStream(StreamKind.GROUP, this::serve);
        peers.onPeerLost(this::lost);
        bus.listen(BusAddresses.FILE_DAMAGED, this::damaged);
        tending = new BackoffTimer(vertx, TEND_MILLIS, REST_MILLIS, () -> {
            memberships.values().forEach(Membership::tend);
            port.closeIfUnused(System.nanoTime());
            return !memberships.isEmpty();
        });
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        orders.clear();
        follow();
        around.port().close();
        return Future.succeededFuture();
    }

    private void lost(PeerConnection peer) {
        orders.remove(peer.id());
        follow();
        memberships.forEach((group, membership) -> {
            if (membership instanceof TensorParallelWorker helping
                    && group.leader().equals(peer.id())) {
                helping.leave();
            }
        });
    }

    /** A helper joins again at the next orders, and fetches the rows that it has lost. */
    private void damaged(TransferMessage.FileDamaged news) {
        memberships.entrySet().removeIf(each -> {
            boolean over = news.wasInUse()
                    && each.getValue() instanceof TensorParallelWorker
                    && each.getKey().file().equals(news.usedAs());
            if (over) {
                each.getValue().end();
            }
            return over;
        });
    }

    private void serve(FrameStream stream) {
        var asked = new AtomicBoolean();
        stream.onFrame(frame -> {
            if (asked.getAndSet(true)) {
                stream.reset();
                return;
            }
            Future.succeededFuture()
                    .compose(_ -> answer(stream.peer(), GroupCodec.read(frame)))
                    .onSuccess(reply -> stream.send(GroupCodec.write(reply)).onComplete(_ -> stream.end()))
                    .onFailure(failure ->
                            stream.refuse(CommandException.codeOf(failure), String.valueOf(failure.getMessage())));
        });
    }

    private Future<GroupMessage> answer(PeerConnection from, GroupMessage question) {
        return switch (question) {
            case GroupMessage.Orders(List<Assignment> groups) -> Future.succeededFuture(obey(from, groups));
            case GroupMessage.Invite invite ->
                helping(from, invite.file(), invite.layers()).invite(invite);
            case GroupMessage.Link link ->
                helping(from, link.file(), link.layers()).link(link);
            case GroupMessage.Survey survey ->
                from.isCoordinatorOf(profile.cluster().name())
                        ? Surveying.survey(around, survey.other())
                        : Future.failedFuture("only a coordinator of this cluster may have ways timed");
            case GroupMessage.Knock _ ->
                helps() ? Surveying.open(around, from) : Future.failedFuture("it helps with no stage");
            case GroupMessage.Gauge gauge ->
                from.isCoordinatorOf(profile.cluster().name())
                        ? Surveying.gauge(around, gauge.other())
                        : Future.failedFuture("only a coordinator of this cluster may have links measured");
            case GroupMessage.Expect expect ->
                helps() ? Surveying.expect(around, from, expect.key()) : Future.failedFuture("it helps with no stage");
            case GroupMessage.Report _,
                    GroupMessage.Rate _,
                    GroupMessage.Listening _,
                    GroupMessage.Linked _,
                    GroupMessage.Opened _,
                    GroupMessage.Distance _ -> throw new MalformedException("an answer came where a question belongs");
        };
    }

    private GroupMessage.Report obey(PeerConnection from, List<Assignment> groups) {
        if (!from.isCoordinatorOf(profile.cluster().name())) {
            throw new MalformedException("only a coordinator of this cluster may form groups");
        }
        for (Assignment group : groups) {
            int rank = group.rankOf(peers.nodeId());
            if (rank < 0 || rank > 0 && !helps()) {
                throw new MalformedException("this node cannot be a member of the group of layers " + group.layers());
            }
            // A coordinator that has taken over may come before the loss of the earlier one is noticed.
            orders.replaceAll((_, earlier) -> earlier.stream()
                    .filter(other -> !other.file().equals(group.file())
                            || !other.layers().equals(group.layers()))
                    .toList());
        }
        orders.put(from.id(), groups);
        if (!groups.isEmpty()) {
            tending.wake();
        }
        follow();
        return new GroupMessage.Report(
                host.kernels() instanceof HostKernels,
                helps(),
                host.kernels().keepsSumOrder(),
                profile.compute().threadCount(),
                groups.stream()
                        .map(group ->
                                memberships.computeIfAbsent(group, this::join).standing())
                        .toList());
    }

    /** A node that is pinned to a shard, or whose memory is for experts, has been given another job. */
    private boolean helps() {
        return host.kernels().onProcessor() instanceof HostKernels
                && profile.torrent().enabled()
                && profile.shard().id() == null
                && profile.compute().holdExperts() == null
                && profile.compute().expertBytes() == 0;
    }

    /** Leaves the groups that no order names any more. */
    private void follow() {
        memberships.entrySet().removeIf(each -> {
            boolean over = orders.values().stream().noneMatch(groups -> groups.contains(each.getKey()));
            if (over) {
                each.getValue().end();
            }
            return over;
        });
    }

    private Membership join(Assignment group) {
        int rank = group.rankOf(peers.nodeId());
        Membership joined = rank == 0
                ? new TensorParallelLeader(around, group)
                : new TensorParallelWorker(
                        around, group, rank, (HostKernels) host.kernels().onProcessor());
        joined.tend();
        return joined;
    }

    /** Only the leader that a coordinator has named may invite this node. */
    private TensorParallelWorker helping(PeerConnection from, Hash256 file, LayerRange layers) {
        for (Map.Entry<Assignment, Membership> each : memberships.entrySet()) {
            Assignment group = each.getKey();
            if (each.getValue() instanceof TensorParallelWorker helping
                    && group.leader().equals(from.id())
                    && group.file().equals(file)
                    && group.layers().equals(layers)) {
                return helping;
            }
        }
        throw noOrders();
    }

    static CommandException noOrders() {
        return new CommandException(ErrorCode.NOT_READY, "it has no such orders yet");
    }

    /** Cuts a trouble to what a message takes, at up to four bytes a character. */
    static String reportable(String trouble) {
        return Bounds.abridge(trouble, GroupMessage.MAX_TEXT_BYTES / 4);
    }
}
