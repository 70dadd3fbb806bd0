package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.quic.Homes.await;

import io.vertx.core.Future;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Introduction;
import shoal.codec.wire.PeerInfo;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.UdpPath;
import shoal.verticles.config.Home;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;

/** Who gets into a swarm with invitations from loopback. Ann owns it, and Bob has another account. */
final class PeerAccessGateTest {
    private static final Endpoint LOOPBACK = new Endpoint("127.0.0.1", 0);

    /** Takes any membership for one that may ask. */
    private static final PeerAuthorizer MEMBERS = new PeerAuthorizer() {
        @Override
        public ByteBuffer membership() {
            return ByteBuffer.allocate(8);
        }

        @Override
        public Right judge(NodeId peer, ByteBuffer membership) {
            return Right.ASK;
        }
    };

    @TempDir
    private Path directory;

    private final Homes homes = new Homes();
    private final List<QuicEndpoint> opened = new ArrayList<>();

    @AfterEach
    void close() {
        opened.forEach(endpoint -> await(endpoint.close()));
        homes.close();
    }

    private QuicEndpoint.Settings settings(
            String user, Role role, @Nullable ClusterSecret secret, String protocol, @Nullable PeerAuthorizer admission)
            throws IOException {
        Path home = Files.createDirectories(directory.resolve(user));
        return new QuicEndpoint.Settings(
                LOOPBACK,
                List.of(),
                role,
                user + "'s cluster",
                secret,
                "shoal 1.2.3",
                protocol,
                admission,
                new LocalSecret(new Home(home), home));
    }

    private QuicEndpoint open(QuicEndpoint.Settings settings) {
        QuicEndpoint endpoint = await(QuicEndpoint.open(homes.vertx, Identity.create(), settings));
        opened.add(endpoint);
        endpoint.onStream(StreamKind.DHT, stream -> stream.onFrame(_ -> stream.send(new DhtFrame.Pong())));
        return endpoint;
    }

    private QuicEndpoint open(String user, @Nullable PeerAuthorizer admission) throws IOException {
        return open(settings(user, Role.NODE, null, Protocol.CURRENT, admission));
    }

    private static String refusal(Future<?> attempt) {
        var refused = assertInstanceOf(
                PeerRefusedException.class,
                assertThrows(CompletionException.class, () -> await(attempt)).getCause());
        assertEquals(ErrorCode.NOT_ALLOWED, refused.code(), refused.getMessage());
        return refused.getMessage();
    }

    @Test
    void aForwarderLetsNobodyInAndTellsNothing() throws Exception {
        QuicEndpoint owner = open("ann", MEMBERS);
        QuicEndpoint.Settings bobs = settings("bob", Role.NODE, null, Protocol.CURRENT, null);
        bobs.local().findOrMake();
        try (var forwarder = new UdpPath(owner.bound(), Conditions.of(0, 0), 1)) {
            String told = refusal(open(bobs).connect(forwarder.entrance()));
            assertTrue(told.contains("members only"), told);
            assertFalse(told.contains("ann") || told.contains("1.2.3"), told);
        }
    }

    @Test
    void aProcessOfTheSameUserGetsInThoughItStartedFirst() throws IOException {
        QuicEndpoint node = open("ann", null);
        QuicEndpoint owner = open("ann", MEMBERS);
        assertEquals(new DhtFrame.Pong(), Homes.ping(await(node.connect(owner.bound()))));
        assertTrue(await(owner.connect(node.nodeId())).isLocal());
    }

    @Test
    void theSwarmDialsOnlyProcessesOfItsUser() throws IOException {
        QuicEndpoint owner = open("ann", MEMBERS);
        assertTrue(await(owner.connect(open("ann", null).bound())).isLocal());
        QuicEndpoint.Settings bobs = new QuicEndpoint.Settings(
                LOOPBACK,
                List.of(),
                Role.NODE,
                "",
                null,
                "test",
                Protocol.CURRENT,
                null,
                new LocalSecret(new Home(null), directory));
        assertTrue(refusal(owner.connect(open(bobs).bound())).endsWith("is no member of this swarm."));
    }

    @Test
    void aMemberBehindAForwarderHasItsOwnRightAndIsNotLocal() throws IOException {
        var gate = new PeerAccessGate(
                Identity.create().nodeId(), settings("ann", Role.NODE, null, Protocol.CURRENT, MEMBERS));
        var said = new QuicPeer.Said(
                Role.NODE,
                "",
                List.of(),
                Hash256.ZERO,
                new Introduction(false, MEMBERS.membership(), PeerInfo.NONE),
                "");
        assertEquals(
                new PeerAccessGate.Pass(Right.ASK, true, false),
                gate.judge(Identity.create().nodeId(), said, LOOPBACK, false));
    }

    @Test
    void aProofHoldsBetweenTwoIdsInOneDirectionOnThisMachine() throws IOException {
        QuicEndpoint.Settings settings = settings("ann", Role.NODE, null, Protocol.CURRENT, MEMBERS);
        ClusterSecret secret = settings.local().findOrMake();
        NodeId owner = Identity.create().nodeId();
        NodeId node = Identity.create().nodeId();
        NodeId other = Identity.create().nodeId();
        var gate = new PeerAccessGate(owner, settings);
        var elsewhere = new Endpoint("192.0.2.1", 1);
        assertEquals(
                Right.COORDINATE,
                gate.judge(node, showing(secret.proof(node, owner)), LOOPBACK, true)
                        .right());
        assertEquals(PeerAccessGate.GUEST, gate.judge(other, showing(secret.proof(node, owner)), LOOPBACK, true));
        assertEquals(PeerAccessGate.GUEST, gate.judge(node, showing(secret.proof(node, other)), LOOPBACK, true));
        assertEquals(PeerAccessGate.GUEST, gate.judge(node, showing(secret.proof(owner, node)), LOOPBACK, true));
        assertEquals(PeerAccessGate.GUEST, gate.judge(node, showing(secret.proof(node, owner)), elsewhere, true));
        assertEquals(Hash256.ZERO, gate.answer(node, showing(Hash256.ZERO), LOOPBACK));
    }

    private static QuicPeer.Said showing(Hash256 proof) {
        return new QuicPeer.Said(Role.NODE, "", List.of(), proof, Introduction.NONE, "");
    }

    @Test
    void theSettingThatTheRefusalNamesAdmitsARole() throws IOException {
        QuicEndpoint owner = open("ann", MEMBERS);
        String told = refusal(
                open(settings("bob", Role.NODE, null, Protocol.CURRENT, null)).connect(owner.bound()));
        String file = told.replaceFirst(".*--set cluster.secretFile=", "")
                .replace("$HOME", directory.resolve("ann").toString());
        var settings = new QuicEndpoint.Settings(
                LOOPBACK, List.of(), Role.NODE, "", ClusterSecret.read(Path.of(file)), "test", Protocol.CURRENT);
        assertEquals(new DhtFrame.Pong(), Homes.ping(await(open(settings).connect(owner.bound()))));
    }

    @Test
    void aGuestLearnsItsOwnAddressAndWhatItMayOpen() throws IOException {
        QuicEndpoint owner = open("ann", MEMBERS);
        owner.onStream(StreamKind.MEMBERS, _ -> {});
        owner.onStream(StreamKind.COMMAND, _ -> {});
        owner.tellBusMembers(() -> List.of(new Endpoint("127.0.0.1", 5701)));
        QuicEndpoint guest = open("bob", null);
        PeerConnection peer = await(guest.connectAsGuest(owner.bound()));
        var features = new Introduction(
                false, ByteBuffer.allocate(0), new PeerInfo(Set.of(StreamKind.MEMBERS), Right.GUEST, false, false));
        assertEquals(
                new ConnectionFrame.Welcome(
                        "", Role.NODE, "", List.of(), guest.bound(), List.of(), Hash256.ZERO, features),
                peer.welcome());
    }
}
