package shoal.verticles.bus;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import shoal.codec.base.Endpoint;
import shoal.verticles.identity.Identity;

@Timeout(120)
class ClusterTest {
    @Test
    void aRestartedMemberTakesItsOldPortAndTellsItsPublicAddress() throws IOException {
        int port = portWithALingeringConnection();
        Cluster cluster = Cluster.join(
                        new VertxOptions(),
                        new Cluster.Settings(
                                Identity.create().nodeId(),
                                "restart",
                                "127.0.0.1",
                                port,
                                0,
                                List.of(),
                                null,
                                "127.0.0.2"))
                .await();
        try {
            assertEquals(List.of(new Endpoint("127.0.0.2", port)), cluster.members());
            assertEquals("127.0.0.2", cluster.busAddress().host());
        } finally {
            cluster.leave().await();
        }
    }

    /** The side that closes first keeps the connection in TIME_WAIT. */
    private static int portWithALingeringConnection() throws IOException {
        try (var server = new ServerSocket(0, 1, InetAddress.ofLiteral("127.0.0.1"));
                var client = new Socket(server.getInetAddress(), server.getLocalPort())) {
            server.accept().close();
            assertEquals(-1, client.getInputStream().read());
            return server.getLocalPort();
        }
    }
}
