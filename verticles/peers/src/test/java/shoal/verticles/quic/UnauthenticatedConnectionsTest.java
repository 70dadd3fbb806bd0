package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.abort;
import static shoal.verticles.quic.Homes.await;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import io.vertx.core.Future;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.SocketException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.relay.RelayBudget;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.quic.Crowd.Manner;

/** What peers without rights can take from a real endpoint. */
final class UnauthenticatedConnectionsTest {
    private static final ClusterSecret SECRET =
            ClusterSecret.of("sixteen bytes or more".getBytes(StandardCharsets.UTF_8));
    private static final Duration LONG = Duration.ofMinutes(10);

    private final Homes homes = new Homes();
    private final List<QuicEndpoint> owners = new ArrayList<>();
    private final List<String> warnings = new CopyOnWriteArrayList<>();
    private final Logger root = (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);
    private final AppenderBase<ILoggingEvent> listener = new AppenderBase<>() {
        @Override
        protected void append(ILoggingEvent event) {
            if (event.getLevel().isGreaterOrEqual(Level.INFO)) {
                warnings.add(event.getFormattedMessage());
            }
        }
    };

    @BeforeEach
    void listen() {
        listener.start();
        root.addAppender(listener);
    }

    @AfterEach
    void close() {
        root.detachAppender(listener);
        owners.forEach(owner -> await(owner.close()));
        homes.close();
    }

    /** No connection ends here for being idle. */
    private QuicEndpoint owner(Duration guestsStay) {
        QuicEndpoint owner = await(QuicEndpoint.open(
                homes.vertx,
                Identity.create(),
                new QuicEndpoint.Settings(
                        new Endpoint("127.0.0.1", 0),
                        List.of(),
                        Role.RENDEZVOUS,
                        "llama",
                        SECRET,
                        "test",
                        Protocol.CURRENT),
                new QuicEndpoint.Timeouts(LONG, Duration.ofMillis(100), LONG, guestsStay),
                8));
        owners.add(owner);
        owner.onStream(StreamKind.DHT, stream -> stream.onFrame(_ -> stream.send(new DhtFrame.Pong())));
        return owner;
    }

    private QuicEndpoint member() {
        return homes.open(Identity.create(), "127.0.0.1", Role.NODE, SECRET, null);
    }

    private static int pooled(QuicEndpoint owner) {
        return owner.routing()
                .underlay()
                .socket()
                .eventLoop()
                .submit(owner.strangers()::pooled)
                .syncUninterruptibly()
                .getNow();
    }

    /** All that has been logged, with the summary that is not due yet. */
    private String summary(QuicEndpoint owner) {
        owner.strangerLog().summarise(System.nanoTime() + StrangerLog.INTERVAL.toNanos());
        return String.join("\n", warnings);
    }

    @Test
    void aCrowdGetsThePoolAloneAndAMemberAtItsAddressGetsIn() {
        QuicEndpoint owner = owner(LONG);
        PeerConnection before = await(member().connect(owner.bound()));
        try (var crowd = new Crowd("127.0.0.1", owner.bound().port())) {
            crowd.come(2 * UnauthenticatedConnections.PLACES, _ -> Manner.GUEST).join();
            int pooled = pooled(owner); // Fewer than all places, where a lost hello has run out of time.
            assertTrue(pooled <= UnauthenticatedConnections.PLACES, pooled + " strangers are connected");
            assertTrue(summary(owner).contains("for lack of room"), warnings::toString);
            assertEquals(new DhtFrame.Pong(), Homes.ping(await(member().connect(owner.bound()))));
            assertEquals(new DhtFrame.Pong(), Homes.ping(before));
        }
    }

    @Test
    void aCrowdDisplacesNoGuestOfAnotherAddress() {
        try {
            new DatagramSocket(0, InetAddress.ofLiteral("127.0.0.2")).close();
        } catch (SocketException onAMac) {
            abort("this system's loopback has only one address");
        }
        QuicEndpoint owner = owner(LONG);
        PeerConnection guest = await(homes.open(Identity.create(), "127.0.0.2", Role.CLIENT, null, null)
                .connectAsGuest(owner.bound()));
        try (var crowd = new Crowd("127.0.0.1", owner.bound().port())) {
            crowd.come(2 * UnauthenticatedConnections.PLACES, _ -> Manner.GUEST).join();
            assertTrue(guest.isOpen());
        }
    }

    @Test
    void aHandshakeThatIsNeverFinishedTakesAPlace() {
        QuicEndpoint owner = owner(LONG);
        QuicEndpoint deaf = homes.node();
        Homes.firewall(deaf).passes = packet -> (packet.content().getByte(0) & 0xf0) == 0xf0; // Retry packets
        Future<?> attempt = deaf.connect(owner.bound());
        homes.awaitThat(() -> owner.strangers().pooled() == 1);
        assertFalse(attempt.succeeded());
    }

    /** It takes the real time of a slow start. */
    @Test
    @Tag("deep")
    @Tag("members")
    void aPeerThatStartsSlowlyKeepsItsPlaceForAWhile() {
        QuicEndpoint owner = owner(LONG);
        try (var crowd = new Crowd("127.0.0.1", owner.bound().port())) {
            crowd.come(1, _ -> Manner.SILENT).join();
            await(homes.vertx.timer(12_000));
            assertEquals(1, pooled(owner));
            homes.awaitThat(() -> crowd.open() == 0);
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"SENDING", "OPENING"})
    void aGuestThatTakesMoreThanItsAllowanceIsClosed(Manner manner) {
        QuicEndpoint owner = owner(LONG);
        try (var crowd = new Crowd("127.0.0.1", owner.bound().port())) {
            crowd.come(2, _ -> manner).join();
            homes.awaitThat(() -> crowd.open() == 0);
            assertEquals(0, pooled(owner));
        }
    }

    @Test
    void aGuestsTimeEndsUnlessAnOpenRelayHasRegisteredIt() {
        QuicEndpoint owner = owner(Duration.ofSeconds(3));
        await(owner.serveRelay(new RelayPolicy(true, 4, RelayBudget.Limits.NONE)));
        QuicEndpoint relayed = homes.node();
        Homes.register(relayed, owner);
        RelaySession session = relayed.routing().relays().live().getFirst();
        PeerConnection member = await(member().connect(owner.bound()));
        assertEquals(0, pooled(owner));

        try (var crowd = new Crowd("127.0.0.1", owner.bound().port())) {
            crowd.come(1, _ -> Manner.GUEST).join();
            homes.awaitThat(() -> crowd.open() == 0);
        }
        assertFalse(session.closed().isComplete());
        assertEquals(new DhtFrame.Pong(), Homes.ping(member));
    }

    @Test
    void whateverStrangersDoIsOneLineWithoutTheirWords() {
        QuicEndpoint owner = owner(LONG);
        List<Manner> manners = List.of(Manner.UNINVITED, Manner.MALFORMED, Manner.SENDING, Manner.OPENING);
        long begin = System.nanoTime();
        try (var crowd = new Crowd("127.0.0.1", owner.bound().port())) {
            crowd.come(40, number -> manners.get(number % manners.size())).join();
            homes.awaitThat(() -> owner.strangers().pooled() == 0 && !warnings.isEmpty());
            long minutes = Duration.ofNanos(System.nanoTime() - begin).toMinutes();
            assertTrue(warnings.size() <= 1 + minutes, warnings::toString);
            String all = summary(owner);
            assertTrue(all.contains("without the secret in cluster.secretFile (last from 127.0.0.1:"), all);
            assertFalse(all.contains("a stranger's words"), all);
        }
    }
}
