package shoal.verticles.swarmstate;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.VerticleBase;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Supplier;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.ClusterSummary;
import shoal.core.lifecycle.LifecycleEffect;
import shoal.core.lifecycle.LifecycleInput;
import shoal.core.lifecycle.ModelLifecycle;
import shoal.core.lifecycle.Report;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.models.Supply;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/** Drives the process's {@link ModelLifecycle}: it carries the reports, and tells the cluster state to all who ask. One event loop. */
public final class ClusterStateVerticle extends VerticleBase {
    /** Longer than the 15 s for which a large swarm awaits a reply, so that none is dropped that would have kept its machine on. */
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(20);

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final ModelLifecycle residency;
    private final CoordinatorPoller polled;
    private final Deque<Promise<Void>> looks = new ArrayDeque<>();
    private StateMachineDriver<LifecycleInput, LifecycleEffect> driver;

    /** @param memoryBytes what the process gives to models */
    @SuppressWarnings("NullAway.Init") // the driver needs the verticle's context
    public ClusterStateVerticle(PeerNetwork peers, CommandBus bus, Profile profile, long memoryBytes) {
        this.peers = peers;
        this.bus = bus;
        residency = new ModelLifecycle(peers.nodeId(), new SecureRandom().nextLong() | 1, memoryBytes);
        polled = new CoordinatorPoller(peers, bus, profile, this::clusterState, this::feed);
    }

    @Override
    public Future<?> start() {
        driver = new StateMachineDriver<>(vertx, new Publishing(), new LifecycleInput.Tick(), this::carryOut);
        bus.listen(BusAddresses.CLUSTER_STATE_UPDATES, this::feed);
        bus.listen(BusAddresses.MEMORY_OFFERED, bytes -> {
            residency.offer(bytes);
            feed(new LifecycleInput.Tick());
        });
        bus.answerLocally(
                BusAddresses.CLUSTER_STATE,
                look -> later(() -> look).compose(this::look).compose(_ -> later(this::clusterState)));
        peers.onStream(
                StreamKind.MEMBERS,
                MembershipFrame.ModelReport.class::isInstance,
                stream -> stream.onFrame(frame -> answer(stream, frame)));
        peers.onPeer(this::stirred);
        peers.onPeerLost(this::stirred);
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        driver.stop();
        return Future.succeededFuture();
    }

    /** The reasons for waits have no {@link LifecycleEffect} of their own. */
    private final class Publishing implements StateMachine<LifecycleInput, LifecycleEffect> {
        private Map<String, RequestStatus> told = Map.of();

        /** The HTTP server starts later, and hears them at its first look. */
        @Override
        public List<LifecycleEffect> handle(LifecycleInput input, long nowNanos) {
            List<LifecycleEffect> effects = residency.handle(input, nowNanos);
            if (!residency.waits().equals(told) || input instanceof LifecycleInput.Look && !told.isEmpty()) {
                told = residency.waits();
                bus.tell(BusAddresses.MODEL_WAITS, told);
            }
            return effects;
        }

        @Override
        public long deadlineNanos() {
            return residency.deadlineNanos();
        }
    }

    private ClusterState clusterState() {
        return residency.picture(StateMachineDriver.nowNanos());
    }

    private Future<?> look(LifecycleInput.Look look) {
        feed(look);
        if (!look.confirms()) {
            polled.refresh();
            return Future.succeededFuture();
        }
        looks.add(Promise.promise());
        return Future.all(looks.getLast().future(), polled.poll());
    }

    /** Inputs come on the context and on its duplicates. All are queued, so that none overtakes another. */
    private void feed(LifecycleInput input) {
        context.runOnContext(_ -> driver.feed(input));
    }

    /** Reads the state after all inputs so far. */
    private <T> Future<T> later(Supplier<T> query) {
        return Future.future(done -> context.runOnContext(_ -> done.complete(query.get())));
    }

    private void stirred(PeerConnection peer) {
        if (peer.role() != Role.CLIENT) {
            feed(new LifecycleInput.Stirred(peer.id()));
            polled.stirred(peer);
        }
    }

    private void answer(FrameStream stream, Frame frame) {
        if (!stream.peer().right().includes(Right.ASK)) {
            stream.refuse(ErrorCode.NOT_ALLOWED, "only members that may ask are told what is loaded.");
            return;
        }
        Future.succeededFuture(frame)
                .map(told -> heard(stream.peer(), told))
                .compose(_ -> later(() -> residency
                        .report(StateMachineDriver.nowNanos())
                        .toFrame(residency.summary(StateMachineDriver.nowNanos()))))
                .onSuccess(own -> stream.send(own).onSuccess(_ -> stream.end()))
                .onFailure(failure -> stream.refuse(ErrorCode.MALFORMED, "that is no report: " + failure.getMessage()));
    }

    private Report heard(PeerConnection from, Frame frame) {
        Report report = Report.of((MembershipFrame.ModelReport) frame);
        if (from.right() == Right.COORDINATE) {
            bus.tell(BusAddresses.RUNNERS, report.runners());
            ClusterSummary summary = Report.summaryOf((MembershipFrame.ModelReport) frame);
            context.runOnContext(_ -> residency.hear(from.id(), summary, StateMachineDriver.nowNanos()));
        }
        feed(new LifecycleInput.Heard(from.id(), report));
        return report;
    }

    private void carryOut(LifecycleEffect effect) {
        switch (effect) {
            case LifecycleEffect.Exchange(NodeId with, Report report) -> call(with, peer -> exchange(peer, report));
            case LifecycleEffect.Probe(NodeId machine) -> call(machine, this::ping);
            case LifecycleEffect.AskSupply(String file) ->
                bus.ask(BusAddresses.SUPPLY, file)
                        .otherwise(Supply.AT_HAND)
                        .onSuccess(supply -> feed(new LifecycleInput.Supplied(file, supply)));
            case LifecycleEffect.Confirmed() -> looks.removeFirst().complete();
            case LifecycleEffect.Start _,
                    LifecycleEffect.Steer _,
                    LifecycleEffect.Stop _,
                    LifecycleEffect.Keep _,
                    LifecycleEffect.Admit _,
                    LifecycleEffect.Wait _,
                    LifecycleEffect.Refuse _ -> bus.tell(BusAddresses.DECISIONS, effect);
        }
    }

    /** A machine that is connected and refuses may still be starting, so it gets the whole time for its reply. */
    private void call(NodeId machine, Consumer<PeerConnection> question) {
        peers.connect(machine)
                .onSuccess(question::accept)
                .onFailure(_ -> feed(new LifecycleInput.Unreachable(machine)));
    }

    private void exchange(PeerConnection peer, Report own) {
        if (peer.info().isMachine(Right.ASK)) {
            peer.ask(StreamKind.MEMBERS, own.toFrame(), ASK_TIMEOUT).map(reply -> heard(peer, reply));
        } else {
            ping(peer);
        }
    }

    private void ping(PeerConnection peer) {
        peer.ask(StreamKind.DHT, new DhtFrame.Ping(), ASK_TIMEOUT)
                .onSuccess(_ -> feed(new LifecycleInput.Answered(peer.id())));
    }
}
