package shoal.verticles.coordinator.nodes;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.dht.DhtKeys;
import shoal.codec.wire.Availability;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Role;
import shoal.codec.wire.SignedRecord;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.CoordinatorDiscovery;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.StartupMilestone;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.RequiredNodeFeatures;
import shoal.verticles.driver.BackoffTimer;
import shoal.verticles.peer.PeerConnection;

/** Discovers the nodes that could be given work: in the DHT, or when they say that they are up. One event loop. */
public final class NodeDiscovery {
    private static final Logger LOG = LoggerFactory.getLogger(NodeDiscovery.class);
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(10);

    private static final long LATER_LOOK_MILLIS = 10_000;
    private static final long REST_MILLIS = 120_000;
    /** A connection outlives its machine by seconds, and a plan must not wait for the dead. */
    private static final long MEETING_MILLIS = 500;

    private final Vertx vertx;
    private final CommandBus bus;
    private final NodeCommandClient commands;
    private final Profile profile;
    private final HeartbeatMonitor watch;
    private final Listener listener;
    private final Map<NodeId, Result.Capabilities> known = new LinkedHashMap<>();
    private final Set<NodeId> asking = new HashSet<>();
    /** Those that have answered, and are no nodes. */
    private final Set<NodeId> others = new HashSet<>();

    private RequiredNodeFeatures needs = RequiredNodeFeatures.NONE;
    private Predicate<NodeId> barred = _ -> false;
    private Predicate<NodeId> excluded = _ -> false;
    private Predicate<NodeId> foreign = _ -> false;
    private boolean discovering;

    public interface Listener {
        /** A node is new, or there again. */
        void joined(NodeId node);

        /** A node has reported again, or is forgotten because it did not. */
        void described(NodeId node);
    }

    public NodeDiscovery(
            Vertx vertx,
            CommandBus bus,
            NodeCommandClient commands,
            Profile profile,
            HeartbeatMonitor watch,
            Listener listener) {
        this.vertx = vertx;
        this.bus = bus;
        this.commands = commands;
        this.profile = profile;
        this.watch = watch;
        this.listener = listener;
    }

    public void start() {
        bus.onNews(Command.NodeReady.class, (node, _) -> ask(node, "said that it is up"));
        ask(commands.self(), "is this machine");
        look();
        // A node says by itself that it is up. The DHT has those whose word was lost.
        var pulse = new BackoffTimer(vertx, LATER_LOOK_MILLIS, REST_MILLIS, () -> {
            look();
            return false;
        });
        bus.listen(BusAddresses.BUSY, _ -> pulse.wake());
    }

    /** Looks for new nodes, unless the last such call is still at it. */
    public void discover() {
        if (!discovering) {
            discovering = true;
            look().onComplete(_ -> discovering = false);
        }
    }

    /** Asks the DHT for the cluster's nodes, and the new ones for their capabilities. */
    private Future<Void> look() {
        var key = new DhtMessage.FindProviders(DhtKeys.cluster(profile.cluster().name()));
        return bus.ask(BusAddresses.FIND_PROVIDERS, key)
                .compose(providers -> {
                    others.retainAll(providers.records().stream()
                            .map(each -> each.record().provider().id())
                            .collect(Collectors.toSet()));
                    var answers = new ArrayList<Future<?>>();
                    for (SignedRecord signed : providers.records()) {
                        NodeId id = signed.record().provider().id();
                        if (CoordinatorDiscovery.mayCompute(signed.record()) && isNew(id)) {
                            answers.add(ask(id, "discovered in the DHT"));
                        }
                    }
                    return Future.join(answers).transform(_ -> Future.<Void>succeededFuture());
                })
                .recover(failure -> {
                    LOG.debug("the DHT was not asked: {}", failure.getMessage());
                    return Future.succeededFuture();
                });
    }

    /** Asks the connected machines that are not known yet. One that was cut off when this coordinator began never says that it is up. */
    public Future<?> meet(List<PeerConnection> connected) {
        return Future.join(connected.stream()
                        .filter(peer -> peer.has(Feature.MACHINE) && peer.isTrusted() && isNew(peer.id()))
                        .map(peer -> ask(peer.id(), "answers in the swarm"))
                        .toList())
                .timeout(MEETING_MILLIS, TimeUnit.MILLISECONDS)
                .otherwiseEmpty();
    }

    private boolean isNew(NodeId id) {
        return !others.contains(id) && !known.containsKey(id) && !watch.isLost(id);
    }

    /** Asks a node what it can do, and counts on it from then on. */
    public Future<Void> ask(NodeId id, String how) {
        if (barred.test(id) || foreign.test(id) || !asking.add(id)) {
            return Future.succeededFuture();
        }
        Promise<Void> done = Promise.promise();
        commands.ask(id, new Command.GetCapabilities(), Result.Capabilities.class, ASK_TIMEOUT)
                .onComplete(answer -> {
                    asking.remove(id);
                    if (answer.failed()) {
                        LOG.debug("{}", answer.cause().getMessage());
                    } else if (!answer.result().role().equals(Role.NODE.text())) {
                        others.add(id);
                    } else if (!barred.test(id) && !foreign.test(id)) {
                        known.put(id, answer.result());
                        watch.over(answer.result().contact());
                        bus.tell(
                                BusAddresses.MILESTONE,
                                new LifecycleMessage.Reached(
                                        StartupMilestone.NODE_FOUND, "node " + id.toShortHex() + " " + how));
                        LOG.info(
                                "{}: {}{}",
                                how,
                                answer.result().contact(),
                                isAble(answer.result()) ? "" : "; " + unfit(answer.result()));
                        listener.joined(id);
                    }
                    done.complete();
                });
        return done.future();
    }

    /** Asks all again what they hold; a node that does not answer is left out. */
    public Future<Void> refresh() {
        var answers = new ArrayList<Future<?>>();
        for (NodeId id : List.copyOf(known.keySet())) {
            answers.add(commands.ask(id, new Command.GetCapabilities(), Result.Capabilities.class, ASK_TIMEOUT)
                    .onSuccess(capabilities -> known.replace(id, capabilities))
                    .onFailure(failure -> {
                        LOG.warn("{}; it is left out", failure.getMessage());
                        known.remove(id);
                    })
                    .andThen(_ -> listener.described(id)));
        }
        return Future.join(answers).transform(_ -> Future.succeededFuture());
    }

    /** Asks one node again what it holds. It never fails, since the next {@link #refresh} makes up for it. */
    public Future<?> update(NodeId id) {
        return commands.ask(id, new Command.GetCapabilities(), Result.Capabilities.class, ASK_TIMEOUT)
                .onSuccess(capabilities -> known.replace(id, capabilities))
                .otherwiseEmpty();
    }

    /** These are not counted on, however often they come. */
    public void bar(Predicate<NodeId> isBarred) {
        barred = isBarred;
    }

    /** These nodes are not met at all. */
    public void leaveAlone(Predicate<NodeId> isForeign) {
        foreign = isForeign;
    }

    /** These stay known, and take no work at present. */
    public void exclude(Predicate<NodeId> isExcluded) {
        excluded = isExcluded;
    }

    public boolean isBarred(NodeId id) {
        return barred.test(id);
    }

    public void gone(NodeId id) {
        known.remove(id);
    }

    /** What a node said of itself, or null if nothing is known of it. */
    public Result.@Nullable Capabilities get(NodeId id) {
        return known.get(id);
    }

    public Set<NodeId> ids() {
        return Set.copyOf(known.keySet());
    }

    /** Returns the nodes that take work now. */
    public Collection<Result.Capabilities> working() {
        return known.values().stream().filter(node -> isWorking(node.node())).toList();
    }

    public boolean isWorking(NodeId id) {
        Result.Capabilities node = known.get(id);
        return node != null
                && isAble(node)
                && !excluded.test(id)
                && !watch.isLost(id)
                && watch.availability(id) == Availability.WORKING;
    }

    /** From now on, only nodes that can compute the model take work. */
    public void require(RequiredNodeFeatures ofModel) {
        needs = ofModel;
    }

    private boolean isAble(Result.Capabilities node) {
        return unfit(node).isEmpty();
    }

    /** Why a node is left out; empty if it is not. */
    public String unfit(Result.Capabilities node) {
        return needs.unfit(node);
    }

    /** Null for a null id, and for a node that is not known. */
    public List<@Nullable Contact> contacts(List<? extends @Nullable NodeId> ids) {
        var contacts = new ArrayList<@Nullable Contact>();
        for (NodeId id : ids) {
            Result.Capabilities node = known.get(id);
            contacts.add(node == null ? null : node.contact());
        }
        return contacts;
    }
}
