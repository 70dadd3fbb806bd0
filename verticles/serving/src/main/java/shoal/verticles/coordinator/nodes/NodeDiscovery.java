package shoal.verticles.coordinator.nodes;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.wire.Availability;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.SignedRecord;
import shoal.core.dht.DhtKeys;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.CoordinatorDiscovery;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.StartupMilestone;
import shoal.verticles.config.Profile;
import shoal.verticles.driver.BackoffTimer;
import shoal.verticles.driver.SingleFlight;
import shoal.verticles.peer.PeerConnection;

/**
 * Discovers the nodes that could be given work: in the DHT, or when they say that they are up. A node stays known however late it
 * replies, until the {@link HeartbeatMonitor} loses it. One event loop.
 */
public final class NodeDiscovery {
    private static final Logger LOG = LoggerFactory.getLogger(NodeDiscovery.class);

    /** After this time a plan is made with what a node has last told. */
    public static final Duration PATIENCE = Duration.ofSeconds(10);

    /** As long as a leader of many nodes lets one be silent. */
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(30);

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
    private final CapabilityClient capabilities;
    private final SingleFlight<Void> refreshes = new SingleFlight<>(this::askAll);
    private final Duration patience;

    /** The nodes that are being met, and whether there has been a reason since to ask again. */
    private final Map<NodeId, Boolean> asking = new HashMap<>();

    /** Nodes that have replied. The coordinator hears of each in the next turn of the event loop. */
    private int arriving;

    /** No plan waits for these until they have replied again. */
    private final Set<NodeId> late = new HashSet<>();

    /** The known nodes whose last question has failed, and that will be asked again. */
    private final Set<NodeId> retrying = new HashSet<>();

    /** Those that have answered, and are no nodes. */
    private final Set<NodeId> others = new HashSet<>();

    private Function<Result.Capabilities, String> whyUnfit = _ -> "";
    private Predicate<NodeId> barred = _ -> false;
    private Predicate<NodeId> excluded = _ -> false;
    private Predicate<NodeId> foreign = _ -> false;
    private Consumer<NodeId> lateReports = _ -> {};
    private boolean discovering;

    public interface Listener {
        /** A node is new, or there again. */
        void joined(NodeId node);

        /** A node has reported again. */
        void described(NodeId node);
    }

    public NodeDiscovery(
            Vertx vertx,
            CommandBus bus,
            NodeCommandClient commands,
            Profile profile,
            HeartbeatMonitor watch,
            Listener listener,
            Duration patience) {
        this.patience = patience;
        capabilities = new CapabilityClient(commands, ASK_TIMEOUT);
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
                        .filter(peer -> peer.info().isMachine(Right.COMPUTE) && peer.isTrusted() && isNew(peer.id()))
                        .map(peer -> ask(peer.id(), "answers in the swarm"))
                        .toList())
                .timeout(MEETING_MILLIS, TimeUnit.MILLISECONDS)
                .otherwiseEmpty();
    }

    private boolean isNew(NodeId id) {
        return !others.contains(id) && !known.containsKey(id) && !asking.containsKey(id) && !watch.isLost(id);
    }

    /** Asks a node what it can do, and counts on it from then on. */
    public Future<Void> ask(NodeId id, String how) {
        if (isShunned(id) || asking.put(id, asking.containsKey(id)) != null) {
            return Future.succeededFuture();
        }
        return waitFor(id, capabilities.ask(id).andThen(reply -> {
            boolean hasNewReason = Boolean.TRUE.equals(asking.remove(id));
            if (reply.succeeded()) {
                met(id, reply.result(), how);
            } else if (hasNewReason) {
                ask(id, how);
            } else if (watch.isAlive(id)) {
                vertx.setTimer(patience.toMillis(), _ -> {
                    if (watch.isAlive(id) && isNew(id)) {
                        ask(id, how);
                    }
                });
            }
        }));
    }

    /** Whether a node that is there is about to say what it can do, as at the start, or after it has dropped damaged layers. */
    public boolean awaitsNode() {
        return arriving > 0
                || asking.keySet().stream()
                        .anyMatch(id -> !late.contains(id) && (watch.isAlive(id) || id.equals(commands.self())));
    }

    private boolean isShunned(NodeId id) {
        return barred.test(id) || foreign.test(id);
    }

    private void met(NodeId id, Result.Capabilities node, String how) {
        if (!node.role().equals(Role.NODE.text())) {
            others.add(id);
        } else if (!isShunned(id)) {
            watch.over(node.contact());
            if (watch.isLost(id)) {
                return; // No second loss would be reported. The node is asked again when its heartbeats are back.
            }
            known.put(id, node);
            bus.tell(
                    BusAddresses.MILESTONE,
                    new LifecycleMessage.Reached(StartupMilestone.NODE_FOUND, "node " + id.toShortHex() + " " + how));
            LOG.info("{}: {}{}", how, node.contact(), isAble(node) ? "" : "; " + unfit(node));
            arriving++;
            listener.joined(id);
            vertx.runOnContext(_ -> arriving--);
        }
    }

    /** Asks all again what they hold. All who call during one round share the next. It never fails. */
    public Future<Void> refresh() {
        return refreshes.ask();
    }

    private Future<Void> askAll() {
        LOG.debug("asks all {} nodes what they hold", known.size());
        return Future.all(
                        List.copyOf(known.keySet()).stream().map(this::refresh).toList())
                .mapEmpty();
    }

    /** Asks one node again what it holds, and tells the listener. It never fails. */
    public Future<Void> refresh(NodeId id) {
        return waitFor(id, capabilities.ask(id).onSuccess(node -> {
            if (known.replace(id, node) != null) {
                listener.described(id);
            }
        }));
    }

    /** The same without the listener, for a caller that has made the change itself. */
    public Future<Void> update(NodeId id) {
        return waitFor(id, capabilities.ask(id).onSuccess(node -> known.replace(id, node)));
    }

    private Future<Void> waitFor(NodeId id, Future<?> reply) {
        reply.onSuccess(_ -> late.remove(id));
        reply.onFailure(_ -> retryLater(id));
        Future<Void> waited = late.contains(id)
                ? Future.succeededFuture()
                : CapabilityClient.waitFor(reply, patience)
                        .onSuccess(_ -> {
                            if (!reply.isComplete() && late.add(id)) {
                                LOG.info("node {} is slow to reply, so plans go by its last report", id.toShortHex());
                            }
                        })
                        .mapEmpty();
        return waited.onSuccess(_ -> {
            if (!reply.isComplete()) {
                reply.onSuccess(_ -> lateReports.accept(id));
            }
        });
    }

    /** The callers have gone on with the node's last report, and none of them would ask again. */
    private void retryLater(NodeId id) {
        if (known.containsKey(id) && retrying.add(id)) {
            vertx.setTimer(patience.toMillis(), _ -> {
                retrying.remove(id);
                if (known.containsKey(id) && watch.isAlive(id)) {
                    late.add(id);
                    refresh(id);
                }
            });
        }
    }

    /** Tells of each report that came after its caller had gone on without it. */
    public void onLateReport(Consumer<NodeId> action) {
        lateReports = action;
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
        late.remove(id);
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
    public void require(Function<Result.Capabilities, String> ofModel) {
        whyUnfit = ofModel;
    }

    private boolean isAble(Result.Capabilities node) {
        return unfit(node).isEmpty();
    }

    /** Why a node is left out; empty if it is not. */
    public String unfit(Result.Capabilities node) {
        return whyUnfit.apply(node);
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
