package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.PeerConnection;

@Timeout(60)
class SleepTest {
    private final Vertx vertx = Vertx.vertx();

    @AfterEach
    void close() {
        vertx.close().await();
    }

    @Test
    void aConnectionFromBeforeASleepIsNeitherReusedNorCut() {
        QuicEndpoint sleeper = open();
        Contact other = open().contact();
        PeerConnection before = sleeper.connect(other).await();
        sleeper.useClock(InstantSource.fixed(Instant.now().plusSeconds(3600)));
        PeerConnection after = sleeper.connect(other).await();
        assertNotSame(before, after);
        assertSame(after, sleeper.connect(other).await());
        assertTrue(before.isOpen());
    }

    private QuicEndpoint open() {
        return QuicEndpoint.open(
                        vertx,
                        Identity.create(),
                        new QuicEndpoint.Settings(
                                new Endpoint("127.0.0.1", 0),
                                List.of(),
                                Role.NODE,
                                "c",
                                null,
                                "test",
                                Protocol.CURRENT))
                .await();
    }
}
