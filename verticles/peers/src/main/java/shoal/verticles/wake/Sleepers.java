package shoal.verticles.wake;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.VerticleBase;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.NodeId;
import shoal.codec.wire.LivenessFrame;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.wake.Waking;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.lan.WakeOnLan;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/** A coordinator's list of the nodes that may be woken. It holds requests while {@link Waking} calls them. One event loop. */
public final class Sleepers extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(Sleepers.class);
    private static final int MAX_OFFERS = 256;
    private static final int MAX_HELD = 1024;
    private static final int MAX_NEIGHBOURS_ASKED = 64;
    private static final long POLL_MILLIS = 250;
    private static final Duration OFFER_TIMEOUT = Duration.ofSeconds(10);

    /** The connection of a node that has just fallen asleep is still open; so long a silence on it counts as sleep. */
    private static final Duration SILENCE = Duration.ofSeconds(1);

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final String cluster;
    private final Function<LivenessFrame.WakeOffer, Future<Boolean>> sendHere;
    private final LinkedHashMap<NodeId, LivenessFrame.WakeOffer> offers = new LinkedHashMap<>();
    private final List<Held> held = new ArrayList<>();
    private boolean wasSent;
    private final Waking waking = new Waking();
    private StateMachineDriver<Waking.Input, Waking.Effect> driver;

    /** Null until the swarm was ready here, so that a coordinator which only stands by wakes no node. */
    private @Nullable Set<NodeId> computed;

    private String ownReason = "";

    private String coordinatorsReason = "";
    private boolean isProbing;
    private boolean isPolling;

    private record Held(Promise<Boolean> over, Consumer<String> waits) {}

    /** @param bus the coordinator's view */
    public Sleepers(PeerNetwork peers, CommandBus bus, String cluster) {
        this(peers, bus, cluster, sleeper -> peers.vertx().executeBlocking(() -> WakeOnLan.wake(sleeper)));
    }

    @SuppressWarnings("NullAway.Init") // the driver needs the verticle's context
    Sleepers(
            PeerNetwork peers,
            CommandBus bus,
            String cluster,
            Function<LivenessFrame.WakeOffer, Future<Boolean>> sendHere) {
        this.peers = peers;
        this.bus = bus;
        this.cluster = cluster;
        this.sendHere = sendHere;
    }

    @Override
    public Future<?> start() {
        driver = new StateMachineDriver<>(vertx, waking, new Waking.Input.Tick(), this::carryOut);
        bus.answerLocally(BusAddresses.NEED_NODES, wish -> need(wish.waits()));
        peers.onPeer(peer -> askOffer(peer, OFFER_TIMEOUT));
        bus.listen(BusAddresses.SWARM_READY, ready -> {
            computed =
                    ready.stages().stream().map(LifecycleMessage.StageOf::node).collect(Collectors.toSet());
            driver.feed(new Waking.Input.Ready());
            // A node may have connected before it could answer.
            peers.connected().onSuccess(all -> all.forEach(peer -> askOffer(peer, OFFER_TIMEOUT)));
        });
        bus.listen(BusAddresses.WAITING, news -> {
            if (news.reason().isEmpty() || !news.byWaking()) {
                coordinatorsReason = news.reason();
            }
            poll();
        });
        bus.listen(
                BusAddresses.MEMBERS_DISCONNECTED, removed -> removed.machines().forEach(offers::remove));
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        driver.stop();
        return Future.succeededFuture();
    }

    /** Completes with true once woken nodes have made the swarm ready, and at once with false if waking is not called for. */
    private Future<Boolean> need(Consumer<String> waits) {
        if (offers.isEmpty() || computed == null || held.size() >= MAX_HELD) {
            return Future.succeededFuture(false);
        }
        return state().compose(state -> {
            // While a spare takes over, requests are accepted and no reason is told.
            if (state.ready() || state.accepting() && coordinatorsReason.isEmpty() && !waking.isCalling()) {
                return Future.succeededFuture(false);
            }
            var request = new Held(Promise.promise(), waits);
            held.add(request);
            if (waking.isCalling()) {
                waits.accept(ownReason);
            }
            probe();
            return request.over().future();
        });
    }

    /** Notices answers that were under way when their node fell asleep, and the end of a call. */
    private void poll() {
        if (!isPolling && (waking.isCalling() || !offers.isEmpty() && !coordinatorsReason.isEmpty())) {
            isPolling = true;
            vertx.setTimer(POLL_MILLIS, _ -> {
                isPolling = false;
                poll();
            });
            state().onSuccess(state -> {
                if (state.ready()) {
                    driver.feed(new Waking.Input.Ready());
                } else if (state.generations() > 0) {
                    probe();
                }
            });
        }
    }

    private Future<StatusMessage.SwarmState> state() {
        return bus.ask(BusAddresses.SWARM_STATE, new StatusMessage.AskSwarm(false));
    }

    private void probe() {
        if (isProbing || waking.isCalling()) {
            return;
        }
        isProbing = true;
        var awake = new HashSet<NodeId>();
        peers.connected()
                .compose(all -> Future.join(all.stream()
                        .filter(peer -> offers.containsKey(peer.id()))
                        .map(peer -> askOffer(peer, SILENCE).onSuccess(_ -> awake.add(peer.id())))
                        .toList()))
                .onComplete(_ -> {
                    isProbing = false;
                    List<NodeId> asleep = offers.keySet().stream()
                            .filter(id -> !awake.contains(id))
                            .toList();
                    driver.feed(new Waking.Input.Needed(asleep, computed == null ? Set.of() : computed));
                });
    }

    private Future<?> askOffer(PeerConnection peer, Duration timeout) {
        if (!peer.is(Role.NODE) || !isOurs(peer)) {
            return Future.succeededFuture();
        }
        return peer.ask(StreamKind.WAKE, new LivenessFrame.AskWakeOffer(), timeout)
                .onSuccess(answer -> {
                    if (!(answer instanceof LivenessFrame.WakeOffer offer)) {
                        offers.remove(peer.id());
                    } else if (!offer.equals(offers.putLast(peer.id(), offer))) {
                        LOG.info(
                                "node {} may sleep; a request will wake it",
                                peer.id().toShortHex());
                    }
                    if (offers.size() > MAX_OFFERS) {
                        offers.pollFirstEntry();
                    }
                });
    }

    private boolean isOurs(PeerConnection peer) {
        return peer.role() != Role.CLIENT && peer.isTrusted() && peer.cluster().equals(cluster);
    }

    private void carryOut(Waking.Effect effect) {
        switch (effect) {
            case Waking.Effect.Call(NodeId node) -> call(node);
            case Waking.Effect.Waits(String reason) -> {
                LOG.info("{}", reason);
                ownReason = reason;

                bus.tell(BusAddresses.WAITING, new JobMessage.Waiting(reason, true));
                held.forEach(request -> request.waits().accept(reason));
            }
            case Waking.Effect.Over(boolean isReady) -> {
                if (!ownReason.isEmpty()) {
                    bus.tell(BusAddresses.WAITING, new JobMessage.Waiting(isReady ? "" : coordinatorsReason, true));
                    if (!isReady) {
                        LOG.warn(
                                !wasSent
                                        ? "no node was woken: no running machine of the swarm is in its subnet. Wake it by hand."
                                        : "the swarm is not ready a minute after Wake-on-LAN. Check that the machine's firmware and"
                                                + " network card allow it.");
                    }
                }
                ownReason = "";
                wasSent = false;
                List<Held> over = List.copyOf(held);
                held.clear();
                over.forEach(request -> request.over().complete(isReady));
            }
        }
    }

    /** All are asked, because two homes often use the same private subnet and only one of them is the sleeper's. */
    private void call(NodeId node) {
        LivenessFrame.WakeOffer offer = offers.get(node);
        if (offer == null) {
            return;
        }
        note(sendHere.apply(offer));
        peers.connected()
                .onSuccess(all -> all.stream()
                        .filter(peer -> isOurs(peer) && !peer.id().equals(node))
                        .limit(MAX_NEIGHBOURS_ASKED)
                        .forEach(peer -> note(peer.ask(StreamKind.WAKE, new LivenessFrame.WakeNeighbour(offer), SILENCE)
                                .map(new LivenessFrame.WakeDone(true)::equals))));
    }

    private void note(Future<Boolean> sent) {
        sent.onFailure(failure -> LOG.debug("a magic packet was not sent: {}", failure.getMessage()))
                .onSuccess(isSent -> {
                    if (isSent && waking.isCalling()) {
                        wasSent = true;
                    }
                });
    }
}
