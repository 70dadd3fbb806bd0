package shoal.verticles.wake;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.LivenessFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.peer.WakeRequest;
import shoal.verticles.pieces.CapturedLog;
import shoal.verticles.quic.QuicEndpoint;

/** Asks for no magic packet, since that would leave by this machine's real network; WakeIT does so in namespaces. */
@Timeout(60)
class WakeVerticleTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private final Vertx vertx = Vertx.vertx();

    @AfterEach
    void close() {
        vertx.close().await();
    }

    @Test
    void aNodeOffersNothingByDefaultAndAnswersCoordinatorsAlone() throws Exception {
        QuicEndpoint node = open(Role.NODE);
        var profile = new ProfileReader().set("cluster.name=c").read();
        vertx.deployVerticle(new WakeVerticle(node, CommandBus.install(vertx), profile, Role.NODE))
                .await();

        PeerConnection fromCoordinator =
                open(Role.COORDINATOR).connect(node.contact()).await();
        assertEquals(
                new LivenessFrame.WakeDone(false),
                fromCoordinator
                        .ask(StreamKind.WAKE, new LivenessFrame.AskWakeOffer(), TIMEOUT)
                        .await());

        PeerConnection fromNode = open(Role.NODE).connect(node.contact()).await();
        PeerRefusedException refusal = assertThrows(
                PeerRefusedException.class,
                () -> fromNode.ask(StreamKind.WAKE, new LivenessFrame.AskWakeOffer(), TIMEOUT)
                        .await());
        assertEquals(ErrorCode.NOT_ALLOWED, refusal.code());
        assertFalse(WakeRequest.send(fromNode, _ -> {}).await());
    }

    @Test
    void noRequestWaitsForARemovedMember() throws Exception {
        QuicEndpoint node = open(Role.NODE);
        QuicEndpoint coordinator = open(Role.COORDINATOR);
        CommandBus bus = CommandBus.install(vertx);
        node.onStream(
                StreamKind.WAKE,
                stream -> stream.onFrame(_ -> stream.send(new LivenessFrame.WakeOffer(2, 0xc0000200, 24))));
        try (var log = new CapturedLog()) {
            vertx.deployVerticle(_ -> {
                        bus.answerLocally(BusAddresses.SWARM_STATE, _ -> Future.failedFuture("it looks whom to wake"));
                        return vertx.deployVerticle(
                                        new Sleepers(coordinator, bus, "c", _ -> Future.succeededFuture(false)))
                                .compose(_ -> coordinator.connect(node.contact()));
                    })
                    .await();
            bus.tell(BusAddresses.SWARM_READY, new LifecycleMessage.SwarmReady("m", List.of(), List.of()));
            log.awaitLine("node .* may sleep; .*");
        }
        node.close().await();
        assertThrows(
                CommandBus.LocalFailure.class,
                () -> bus.ask(BusAddresses.NEED_NODES, new LifecycleMessage.NeedNodes(_ -> {}))
                        .await());
        bus.tell(BusAddresses.MEMBERS_DISCONNECTED, new LifecycleMessage.MembersRemoved(List.of(node.nodeId())));
        assertFalse(bus.ask(BusAddresses.NEED_NODES, new LifecycleMessage.NeedNodes(_ -> {}))
                .await());
    }

    private QuicEndpoint open(Role role) {
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0), List.of(), role, "c", null, "test", Protocol.CURRENT);
        return QuicEndpoint.open(vertx, Identity.create(), settings).await();
    }
}
