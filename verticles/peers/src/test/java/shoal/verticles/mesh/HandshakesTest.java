package shoal.verticles.mesh;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;

class HandshakesTest {
    private static final String HOST = "127.0.0.1";

    @Test
    void anOpenPortIsTimed() throws IOException {
        try (var port = new MeshPort(new Endpoint(HOST, 0))) {
            var address = new Endpoint(HOST, port.port());
            assertDoesNotThrow(() -> Handshakes.median(address));
            assertEquals(0, LinkSpeed.towards(address));
        }
    }

    @Test
    void aPortThatTakesNoCallsIsNamedWithTheRemedy() throws IOException {
        try (var deaf = new Socket()) {
            deaf.bind(new InetSocketAddress(HOST, 0));
            var address = new Endpoint(HOST, deaf.getLocalPort());
            String why = assertThrows(IOException.class, () -> Handshakes.median(address))
                    .getMessage();
            assertTrue(why.contains(address.toString()) && why.contains("compute.groupPort"), why);
        }
    }

    @Test
    void onlyARealSpeedOfAnAdapterCounts(@TempDir Path folder) throws IOException {
        Path file = folder.resolve("speed");
        assertEquals(2500, LinkSpeed.read(Files.writeString(file, "2500\n")));
        assertEquals(0, LinkSpeed.read(Files.writeString(file, "-1\n")));
        assertEquals(0, LinkSpeed.read(Files.writeString(file, "10\n")));
    }

    @Test
    void burstsAreConfirmedUntilTheRateIsKnown() throws Exception {
        Hash256 key = Hash256.sha256(new byte[0]);
        try (var port = new MeshPort(new Endpoint(HOST, 0));
                var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            var address = new Endpoint(HOST, port.port());
            assertThrows(IOException.class, () -> port.seat(key, 0).sendBursts(address), "nobody expects them");
            MeshPort.Seat seat = port.seat(key, 1);
            Future<Long> rate = threads.submit(() -> port.seat(key, 0).sendBursts(address));
            seat.confirmBursts();
            assertTrue(rate.get() > 0);
        }
    }
}
