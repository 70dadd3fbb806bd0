package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.identity.Identity;
import shoal.verticles.quic.QuicEndpoint;

class BootstrapTest {
    private final Vertx vertx = Vertx.vertx();

    @AfterEach
    void close() {
        BlockingWait.await(vertx.close());
    }

    /** A rendezvous that starts takes connections a moment before it tells where its cluster is. */
    @Test
    void oneThatKnowsNoClusterYetIsAskedAgain() throws Exception {
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0), List.of(), Role.RENDEZVOUS, "test", null, "test", Protocol.CURRENT);
        QuicEndpoint rendezvous = BlockingWait.await(QuicEndpoint.open(vertx, Identity.create(), settings));
        List<Endpoint> members = List.of(new Endpoint("127.0.0.1", 5701));
        rendezvous.onPeer(_ -> rendezvous.tellBusMembers(() -> members));
        var welcome = Bootstrap.awaitWelcome(
                List.of(rendezvous.bound()), List.of(), Duration.ofSeconds(20), Identity.create(), settings);
        assertEquals(members, welcome.busMembers());
        BlockingWait.await(rendezvous.close());
    }
}
