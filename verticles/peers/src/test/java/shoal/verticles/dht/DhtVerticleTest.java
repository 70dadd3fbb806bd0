package shoal.verticles.dht;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.vertx.core.Vertx;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.ProviderRecord;
import shoal.codec.wire.Role;
import shoal.core.dht.DhtKeys;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.identity.Identity;
import shoal.verticles.pieces.CapturedLog;
import shoal.verticles.quic.QuicEndpoint;

@Timeout(60)
class DhtVerticleTest {
    @Test
    void recordsFollowTheWallClock() {
        Vertx vertx = Vertx.vertx();
        try (var log = new CapturedLog()) {
            var error = new AtomicLong(86_400);
            QuicEndpoint endpoint = QuicEndpoint.open(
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
            CommandBus bus = CommandBus.install(vertx);
            vertx.deployVerticle(new DhtVerticle(
                            endpoint,
                            bus,
                            List.of(),
                            "c",
                            Role.NODE,
                            () -> Instant.now().plusSeconds(error.get())))
                    .await();
            error.set(0);
            log.awaitLine("the clock jumped by -86... s.*");
            ProviderRecord own = bus.ask(
                            BusAddresses.FIND_PROVIDERS, new DhtMessage.FindProviders(DhtKeys.cluster("c")))
                    .await()
                    .records()
                    .getFirst()
                    .record();
            assertEquals(Instant.now().getEpochSecond(), own.issuedAtSeconds(), 600.0);
            endpoint.close().await();
        } finally {
            vertx.close().await();
        }
    }
}
