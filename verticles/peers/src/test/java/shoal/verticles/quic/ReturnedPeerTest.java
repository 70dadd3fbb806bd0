package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertSame;

import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.PeerConnection;

@Timeout(60)
class ReturnedPeerTest {
    /** No connection ends by its silence within the test. */
    private static final QuicEndpoint.Timeouts PATIENT = new QuicEndpoint.Timeouts(
            Duration.ofHours(1), Duration.ofHours(1), Duration.ofHours(1), Duration.ofHours(1));

    private final Vertx vertx = Vertx.vertx();

    @AfterEach
    void close() {
        vertx.close().await();
    }

    @Test
    void aSecondConnectionReplacesTheFirstOnlyIfThatIsDead() throws Exception {
        QuicEndpoint desk = open(Identity.create());
        var lost = new CompletableFuture<PeerConnection>();
        desk.onPeerLost(lost::complete);
        QuicEndpoint attic = open(Identity.create());
        PeerConnection alive = desk.connect(attic.contact()).await();
        open(attic.identity()).connect(desk.contact()).await();
        QuicEndpoint laptop = open(Identity.create());
        PeerConnection dead = desk.connect(laptop.contact()).await();

        laptop.mute();
        QuicEndpoint returned = open(laptop.identity());
        var greeted = new CompletableFuture<PeerConnection>();
        desk.onPeer(peer -> {
            if (peer.contact().equals(returned.contact())) {
                greeted.complete(peer);
            }
        });
        returned.connect(desk.contact()).await();

        assertSame(
                greeted.get(20, TimeUnit.SECONDS), desk.connect(laptop.nodeId()).await());
        assertSame(dead, lost.get(20, TimeUnit.SECONDS));
        assertSame(alive, desk.connect(attic.nodeId()).await());
    }

    private QuicEndpoint open(Identity key) {
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0), List.of(), Role.NODE, "c", null, "test", Protocol.CURRENT);
        return QuicEndpoint.open(vertx, key, settings, PATIENT, 16).await();
    }
}
