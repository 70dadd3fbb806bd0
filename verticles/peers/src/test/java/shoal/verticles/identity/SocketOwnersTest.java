package shoal.verticles.identity;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import org.junit.jupiter.api.Test;

final class SocketOwnersTest {
    private interface Listing {
        Set<SocketOwners.Socket> ownOf(Set<SocketOwners.Socket> sockets) throws IOException;
    }

    private static SocketOwners.Socket socket(String local, int localPort, String remote, int remotePort) {
        return new SocketOwners.Socket(
                new InetSocketAddress(InetAddress.ofLiteral(local), localPort),
                new InetSocketAddress(InetAddress.ofLiteral(remote), remotePort));
    }

    /** The system keeps a closed socket in its table for a while, as root's. */
    private static void assertFindsAnOpenSocketOnly(Listing listing) throws IOException {
        try (var server = new ServerSocket(0, 2, InetAddress.ofLiteral("127.0.0.1"));
                var client = new Socket(server.getInetAddress(), server.getLocalPort());
                var _ = server.accept()) {
            var own = socket("127.0.0.1", client.getLocalPort(), "127.0.0.1", server.getLocalPort());
            var lookalike = socket("127.0.0.2", client.getLocalPort(), "127.0.0.1", server.getLocalPort());
            assertEquals(Set.of(own), listing.ownOf(Set.of(own, lookalike)));
            client.close();
            assertEquals(Set.of(), listing.ownOf(Set.of(own)));
        }
    }

    @Test
    void thisSystemNamesOurSockets() throws IOException {
        assertFindsAnOpenSocketOnly(SocketOwners::ownOf);
    }

    @Test
    void lsofNamesOurSockets() throws IOException {
        assumeTrue(Files.isExecutable(Path.of("/usr/bin/lsof")), "lsof is not installed");
        assertFindsAnOpenSocketOnly(sockets -> SocketOwners.byLsof("/usr/bin/lsof", sockets));
    }

    @Test
    void netstatIsReadInAnyLanguage() {
        String table = """
                  Proto  Lokale Adresse         Remoteadresse          Status           PID\r
                  TCP    0.0.0.0:135            0.0.0.0:0              ABHÖREN          1000\r
                  TCP    127.0.0.1:50001        127.0.0.1:8080         HERGESTELLT      77\r
                  TCP    127.0.0.1:50002        127.0.0.1:8080         HERGESTELLT      4\r
                  TCP    [::1]:50003            [::1]:8080             HERGESTELLT      77\r
                  TCP    [fe80::1%12]:50004     [fe80::2%12]:445       HERGESTELLT      77\r
                  UDP    0.0.0.0:5353           *:*                                     77\r
                """;
        var own = socket("127.0.0.1", 50001, "127.0.0.1", 8080);
        var service = socket("127.0.0.1", 50002, "127.0.0.1", 8080);
        var six = socket("::1", 50003, "::1", 8080);
        assertEquals(
                Set.of(own, six), SocketOwners.inNetstat(table, Set.of(own, service, six), process -> process == 77));
    }
}
