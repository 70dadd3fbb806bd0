package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import io.vertx.core.net.NetSocket;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.machine.client.JoinCheck;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.QuicEndpoint;

@Timeout(60)
class BusReachTest {
    @TempDir
    Path directory;

    private final Vertx vertx = Vertx.vertx();

    /** It holds a port on which nobody listens. */
    private final Socket deaf = new Socket();

    private Endpoint shut;
    private Endpoint open;
    private Profile profile;
    private final BlockingQueue<String> bypassed = new LinkedBlockingQueue<>();

    @BeforeEach
    void bind() throws IOException {
        deaf.bind(new InetSocketAddress("127.0.0.1", 0));
        shut = new Endpoint("127.0.0.1", deaf.getLocalPort());
        open = new Endpoint(
                "127.0.0.1",
                vertx.createNetServer()
                        .connectHandler(NetSocket::close)
                        .listen(0, "127.0.0.1")
                        .await()
                        .actualPort());
        profile = new ProfileReader()
                .set("cluster.secretFile=" + Files.writeString(directory.resolve("s"), "sixteen bytes or more"))
                .read();
    }

    @AfterEach
    void close() throws IOException {
        deaf.close();
        vertx.close().await();
    }

    private QuicEndpoint member(Role role, Endpoint bus) throws IOException {
        String file = profile.cluster().secretFile();
        QuicEndpoint endpoint = QuicEndpoint.open(
                        vertx,
                        Identity.create(),
                        new QuicEndpoint.Settings(
                                new Endpoint("127.0.0.1", 0),
                                List.of(),
                                role,
                                "shoal",
                                file == null ? null : ClusterSecret.read(Path.of(file)),
                                "test",
                                Protocol.CURRENT))
                .await();
        endpoint.tellBusMembers(() -> List.of(open));
        vertx.deployVerticle(new BusReach(
                        endpoint, profile.cluster(), role, bus, peer -> bypassed.add(role + " with " + peer.role())))
                .await();
        return endpoint;
    }

    @Test
    void bothSidesTurnToQuic() throws Exception {
        member(Role.NODE, shut).connect(member(Role.COORDINATOR, open).bound()).await();
        assertEquals(
                List.of("COORDINATOR with NODE", "NODE with COORDINATOR"), List.of(bypassed.take(), bypassed.take()));
    }

    @Test
    void theDoctorTriesBothDirections() throws IOException {
        List<JoinCheck.Finding> findings = JoinCheck.run(
                Environment.ofProcess(), profile, member(Role.RENDEZVOUS, shut).bound(), "test");
        assertEquals(
                List.of("bootstrap false", "cluster, out false", "event bus, in false", "event bus, out true"),
                findings.stream().map(each -> each.what() + " " + each.blocks()).toList());
        assertTrue(findings.getLast().found().contains(shut.toString()), findings::toString);
    }

    @Test
    void nobodyDialsForAPeerThatProvedNoSecret() throws IOException {
        profile = new ProfileReader().read();
        PeerConnection peer = member(Role.NODE, open)
                .connect(member(Role.RENDEZVOUS, open).bound())
                .await();
        assertEquals(
                ErrorCode.NOT_ALLOWED,
                assertThrows(
                                PeerRefusedException.class,
                                () -> BusReach.askToDial(peer, open).await())
                        .code());
    }
}
