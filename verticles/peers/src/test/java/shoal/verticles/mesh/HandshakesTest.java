package shoal.verticles.mesh;

import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Endpoint;

class HandshakesTest {
    private static final String HOST = "127.0.0.1";

    @Test
    void anOpenPortIsTimed() throws IOException {
        try (var port = new MeshPort(new Endpoint(HOST, 0))) {
            assertNotEquals(Long.MAX_VALUE, Handshakes.fastest(new Endpoint(HOST, port.port())));
        }
    }

    @Test
    void aPortThatTakesNoCallsIsNamedWithTheRemedy() throws IOException {
        try (var deaf = new Socket()) {
            deaf.bind(new InetSocketAddress(HOST, 0));
            var address = new Endpoint(HOST, deaf.getLocalPort());
            String why = assertThrows(IOException.class, () -> Handshakes.fastest(address))
                    .getMessage();
            assertTrue(why.contains(address.toString()) && why.contains("compute.groupPort"), why);
        }
    }
}
