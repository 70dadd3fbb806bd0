package shoal.verticles.wake;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.LivenessFrame;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.lan.WakeOnLan;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerNetwork;

/**
 * This process's part in Wake-on-LAN. A node tells coordinators how it is woken, if its profile allows that. Every role sends magic
 * packets to its own subnet for them, and hands a wish for nodes to its coordinators.
 */
public final class WakeVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(WakeVerticle.class);
    private static final int MAX_PACKETS_A_SECOND = 32;

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final String cluster;

    private final boolean offers;

    private long second;
    private int packetsThisSecond;

    public WakeVerticle(PeerNetwork peers, CommandBus bus, Profile profile, Role role) {
        this.peers = peers;
        this.bus = bus;
        this.cluster = profile.cluster().name();

        this.offers = role == Role.NODE && profile.wake().enabled();
    }

    @Override
    public Future<?> start() {
        peers.onStream(StreamKind.WAKE, this::serve);

        return offers ? vertx.executeBlocking(WakeOnLan::offer).onSuccess(this::log) : Future.succeededFuture();
    }

    private void log(Optional<LivenessFrame.WakeOffer> offer) {
        offer.ifPresentOrElse(
                found -> LOG.info("requests may wake this machine by Wake-on-LAN at {}", found.macText()),
                () -> LOG.warn(
                        "wake.enabled is set, but no network card has an IPv4 subnet. Connect one, by cable if you can."));
    }

    private void serve(FrameStream stream) {
        stream.onFrame(frame -> {
            stream.onFrame(_ -> stream.reset()); // A stream carries one question.

            if (frame instanceof LivenessFrame.NeedNodes) {
                var wish = new LifecycleMessage.NeedNodes(reason -> stream.send(new LivenessFrame.WakingNodes(reason)));
                answer(
                        stream,
                        Future.all(bus.coordinators().stream()
                                        .map(each -> each.ask(BusAddresses.NEED_NODES, wish))
                                        .toList())
                                .map(woken ->
                                        new LivenessFrame.WakeDone(woken.list().contains(true))));
            } else if (!stream.peer().isCoordinatorOf(cluster)) {
                stream.refuse(ErrorCode.NOT_ALLOWED, "machines are woken by this cluster's coordinators alone.");
            } else if (frame instanceof LivenessFrame.WakeNeighbour(LivenessFrame.WakeOffer sleeper)) {
                answer(stream, send(sleeper).map(LivenessFrame.WakeDone::new));
            } else if (frame instanceof LivenessFrame.AskWakeOffer) {
                answer(stream, offer());
            } else {
                stream.refuse(ErrorCode.UNSUPPORTED, frame.type() + " is no question.");
            }
        });
    }

    private Future<Frame> offer() {
        Frame none = new LivenessFrame.WakeDone(false);
        return offers
                ? vertx.executeBlocking(
                        () -> WakeOnLan.offer().<Frame>map(found -> found).orElse(none))
                : Future.succeededFuture(none);
    }

    private static void answer(FrameStream stream, Future<? extends Frame> answer) {
        answer.onSuccess(frame -> stream.send(frame).onSuccess(_ -> stream.end()))
                .onFailure(failure -> stream.refuse(ErrorCode.NOT_READY, String.valueOf(failure.getMessage())));
    }

    private Future<Boolean> send(LivenessFrame.WakeOffer sleeper) {
        long now = TimeUnit.NANOSECONDS.toSeconds(StateMachineDriver.nowNanos());
        packetsThisSecond = now == second ? packetsThisSecond + 1 : 1;
        second = now;
        return packetsThisSecond > MAX_PACKETS_A_SECOND
                ? Future.succeededFuture(false)
                : vertx.executeBlocking(() -> WakeOnLan.wake(sleeper));
    }
}
