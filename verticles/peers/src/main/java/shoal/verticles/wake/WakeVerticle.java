package shoal.verticles.wake;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.driver.MachineDriver;
import shoal.verticles.lan.WakeOnLan;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.Peers;
import shoal.verticles.peer.WakeRequest;

/**
 * This process's part in Wake-on-LAN. A node tells coordinators how it is woken, if its profile allows that. Every role sends magic
 * packets to its own subnet for them. A coordinator also runs {@link Sleepers}.
 */
public final class WakeVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(WakeVerticle.class);
    private static final int MAX_PACKETS_A_SECOND = 32;

    private final Peers peers;
    private final CommandBus bus;
    private final String cluster;
    private final Role role;
    private final boolean offers;
    private @Nullable Sleepers sleepers;
    private long second;
    private int packetsThisSecond;

    public WakeVerticle(Peers peers, CommandBus bus, Profile profile, Role role) {
        this.peers = peers;
        this.bus = bus;
        this.cluster = profile.cluster().name();
        this.role = role;
        this.offers = role == Role.NODE && profile.wake().enabled();
    }

    @Override
    public Future<?> start() {
        peers.onStream(StreamKind.WAKE, this::serve);
        if (role == Role.COORDINATOR) {
            var here = new Sleepers(vertx, peers, bus, cluster, this::send);
            sleepers = here;
            here.start();
            bus.answerLocally(Addresses.NEED_NODES, _ -> here.need(_ -> {}));
        } else {
            bus.answerLocally(Addresses.NEED_NODES, _ -> askCoordinators());
        }
        return offers ? vertx.executeBlocking(WakeOnLan::offer).onSuccess(this::log) : Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        if (sleepers != null) {
            sleepers.stop();
        }
        return Future.succeededFuture();
    }

    private void log(Optional<Frame.WakeOffer> offer) {
        offer.ifPresentOrElse(
                found -> LOG.info("requests may wake this machine by Wake-on-LAN at {}", found.macText()),
                () -> LOG.warn(
                        "wake.enabled is set, but no network card has an IPv4 subnet. Connect one, by cable if you can."));
    }

    private Future<Boolean> askCoordinators() {
        return peers.connected()
                .compose(all -> Future.join(all.stream()
                        .filter(peer -> peer.isCoordinatorOf(cluster))
                        .map(peer -> WakeRequest.send(peer, _ -> {}))
                        .toList()))
                .map(answers -> answers.list().contains(true));
    }

    private void serve(FrameStream stream) {
        stream.onFrame(frame -> {
            stream.onFrame(_ -> stream.reset()); // A stream carries one question.
            Sleepers here = sleepers;
            if (frame instanceof Frame.NeedNodes) {
                Future<Boolean> woken = here == null
                        ? Future.succeededFuture(false)
                        : here.need(reason -> stream.send(new Frame.WakingNodes(reason)));
                answer(stream, woken.map(Frame.WakeDone::new));
            } else if (!stream.peer().isCoordinatorOf(cluster)) {
                stream.refuse(ErrorCode.NOT_ALLOWED, "machines are woken by this cluster's coordinators alone.");
            } else if (frame instanceof Frame.WakeNeighbour(Frame.WakeOffer sleeper)) {
                answer(stream, send(sleeper).map(Frame.WakeDone::new));
            } else if (frame instanceof Frame.AskWakeOffer) {
                answer(stream, offer());
            } else {
                stream.refuse(ErrorCode.UNSUPPORTED, frame.type() + " is no question.");
            }
        });
    }

    private Future<Frame> offer() {
        Frame none = new Frame.WakeDone(false);
        return offers
                ? vertx.executeBlocking(
                        () -> WakeOnLan.offer().<Frame>map(found -> found).orElse(none))
                : Future.succeededFuture(none);
    }

    private static void answer(FrameStream stream, Future<? extends Frame> answer) {
        answer.onSuccess(frame -> stream.send(frame).onSuccess(_ -> stream.end()))
                .onFailure(failure -> stream.refuse(ErrorCode.NOT_READY, String.valueOf(failure.getMessage())));
    }

    private Future<Boolean> send(Frame.WakeOffer sleeper) {
        long now = TimeUnit.NANOSECONDS.toSeconds(MachineDriver.nowNanos());
        packetsThisSecond = now == second ? packetsThisSecond + 1 : 1;
        second = now;
        return packetsThisSecond > MAX_PACKETS_A_SECOND
                ? Future.succeededFuture(false)
                : vertx.executeBlocking(() -> WakeOnLan.wake(sleeper));
    }
}
