package shoal.verticles.swarmstate;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.Right;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.lifecycle.LifecycleInput;
import shoal.core.models.ModelFacts;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.CoordinatorDiscovery;
import shoal.verticles.client.CoordinatorHttpClient;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import tools.jackson.databind.JsonNode;

/**
 * Polls the coordinators whose cards come in no report, which are roles. It finds them in the DHT and among the
 * connections, asks each for its {@code /v1/models}, and makes their cards up. One event loop.
 */
final class CoordinatorPoller {
    private static final Logger LOG = LoggerFactory.getLogger(CoordinatorPoller.class);
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(2);
    private static final long FRESH_NANOS = Duration.ofSeconds(1).toNanos();

    /** A lookup waits long for a machine that has just died, so the last list stands in for a slow one. */
    private static final long LOOKUP_MILLIS = 500;

    private static final int MAX_MODELS_EACH = 64;

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final Profile profile;
    private final Supplier<ClusterState> clusterState;
    private final Consumer<LifecycleInput> listener;
    private final Map<NodeId, List<CoordinatorStatus>> told = new HashMap<>();

    /** No poll waits for these. They are asked on the side, and count again once they answer. */
    private final Set<NodeId> unanswered = new HashSet<>();

    /** Those of them that have a question open. Polls that wait for nobody follow each other fast. */
    private final Set<NodeId> probed = new HashSet<>();

    private List<NodeId> listed = List.of();
    private Future<?> lookup = Future.succeededFuture();
    private Future<?> running = Future.succeededFuture();
    private @Nullable Future<?> next;
    private long staleNanos = System.nanoTime();

    CoordinatorPoller(
            PeerNetwork peers,
            CommandBus bus,
            Profile profile,
            Supplier<ClusterState> clusterState,
            Consumer<LifecycleInput> listener) {
        this.peers = peers;
        this.bus = bus;
        this.profile = profile;
        this.clusterState = clusterState;
        this.listener = listener;
    }

    void refresh() {
        if (running.isComplete() && System.nanoTime() - staleNanos >= 0) {
            poll();
        }
    }

    void stirred(PeerConnection peer) {
        if (told.containsKey(peer.id())
                || isCoordinator(peer)
                        && !peer.info().isMachine(Right.FILES)
                        && clusterState.get().inventory().hasRoster()) {
            poll();
        }
    }

    /** Completes after a poll that has begun since. All who come during one share the next. */
    Future<?> poll() {
        if (next != null) {
            return next;
        }
        if (running.isComplete()) {
            return begin();
        }
        next = running.transform(_ -> {
            next = null;
            return begin();
        });
        return next;
    }

    private Future<?> begin() {
        staleNanos = System.nanoTime() + FRESH_NANOS;
        running = coordinators()
                .compose(all -> {
                    unanswered.retainAll(all);
                    var awaited = new ArrayList<Future<?>>();
                    for (NodeId id : all) {
                        if (!unanswered.contains(id)) {
                            awaited.add(ask(id));
                        } else if (probed.add(id)) {
                            ask(id).onComplete(_ -> probed.remove(id));
                        }
                    }
                    return Future.join(awaited);
                })
                .otherwiseEmpty();
        return running;
    }

    private boolean isCoordinator(PeerConnection peer) {
        return peer.isCoordinatorOf(profile.cluster().name())
                && profile.coordinator().trusts(peer.id());
    }

    /** A member that is listed in the DHT is connected anyway, and polled only if its hello calls for that. */
    private Future<Set<NodeId>> coordinators() {
        ClusterState swarm = clusterState.get();
        if (lookup.isComplete() && !swarm.hasSteward()) {
            lookup = CoordinatorDiscovery.listed(bus, profile.cluster().name(), peers.nodeId())
                    .onSuccess(found -> {
                        found.forEach(peers::introduce);
                        listed = found.stream()
                                .map(Contact::id)
                                .filter(profile.coordinator()::trusts)
                                .toList();
                    });
        }
        boolean hasRoster = swarm.inventory().hasRoster();
        Future<?> looked = swarm.hasSteward()
                ? Future.succeededFuture()
                : hasRoster || !listed.isEmpty() || !told.isEmpty()
                        ? lookup.timeout(LOOKUP_MILLIS, TimeUnit.MILLISECONDS)
                        : lookup;
        return looked.transform(_ -> peers.connected()).map(connected -> {
            var all = new LinkedHashSet<>(told.keySet());
            listed.stream().filter(id -> swarm.inventory().member(id).isEmpty()).forEach(all::add);
            for (PeerConnection peer : connected) {
                if (hasRoster && peer.info().isMachine(Right.FILES)) {
                    all.remove(peer.id());
                    tell(peer.id(), List.of());
                } else if (peer.isReachable() && isCoordinator(peer)) {
                    all.add(peer.id());
                }
            }
            all.remove(peers.nodeId());
            return all;
        });
    }

    private Future<?> ask(NodeId coordinator) {
        return CoordinatorHttpClient.get(
                        peers, coordinator, "/v1/models", "", ASK_TIMEOUT, CoordinatorHttpClient.USUAL_BYTES)
                .onSuccess(list -> {
                    unanswered.remove(coordinator);
                    tell(coordinator, cards(coordinator, list));
                })
                .onFailure(failure -> {
                    LOG.debug("coordinator {} does not answer: {}", coordinator.toShortHex(), failure.getMessage());
                    unanswered.add(coordinator);
                    tell(coordinator, List.of());
                });
    }

    private void tell(NodeId coordinator, List<CoordinatorStatus> cards) {
        List<CoordinatorStatus> before = cards.isEmpty() ? told.remove(coordinator) : told.put(coordinator, cards);
        if (!cards.equals(before == null ? List.of() : before)) {
            listener.accept(new LifecycleInput.Cards(coordinator, cards));
        }
    }

    /** One that lists no model is still looking for it. */
    private List<CoordinatorStatus> cards(NodeId coordinator, JsonNode list) {
        JsonNode self = list.path("coordinator");
        List<CoordinatorStatus> cards = list.path("data")
                .valueStream()
                .filter(model -> !model.path("id").asString("").isEmpty())
                .limit(MAX_MODELS_EACH)
                .map(model -> card(coordinator, model, model.has("leads") ? model : self))
                .toList();
        return !cards.isEmpty()
                ? cards
                : List.of(new CoordinatorStatus(
                        coordinator,
                        "",
                        null,
                        CoordinatorState.NOT_READY,
                        false,
                        self.path("reason").asString("")));
    }

    private CoordinatorStatus card(NodeId coordinator, JsonNode model, JsonNode standing) {
        String file = model.path("id").asString("");
        boolean ready = model.path("ready").asBoolean(false);
        boolean accepting = ready || model.path("accepting").asBoolean(false);
        boolean leads = standing.path("leads").asBoolean(accepting);
        CoordinatorState duty;
        if (accepting) {
            duty = ready ? CoordinatorState.SERVING : CoordinatorState.RECOVERING;
        } else if (standing.path("taking_over").asBoolean(false)) {
            duty = CoordinatorState.TAKING_OVER;
        } else {
            duty = !leads ? CoordinatorState.STANDING_BY : CoordinatorState.NOT_READY;
        }
        return new CoordinatorStatus(
                coordinator,
                file,
                facts(model),
                duty,
                leads,
                standing.path("reason").asString(""));
    }

    /** The first version tells none of them. */
    private static ModelFacts facts(JsonNode model) {
        JsonNode meta = model.path("meta");
        return new ModelFacts(
                meta.path("digest").asString(""),
                meta.path("size").asLong(0),
                meta.path("architecture").asString(""),
                meta.path("quantization").asString(""),
                meta.path("n_layer").asInt(0),
                meta.path("n_embd").asInt(0),
                model.path("context_length").asInt(0),
                "",
                model.has("capabilities")
                        ? model.path("capabilities")
                                .valueStream()
                                .map(each -> each.asString(""))
                                .toList()
                        : List.of("completion"));
    }
}
