package shoal.verticles.torrent.webrtc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

class RtcSocketBuffersTest {
    @Test
    @EnabledOnOs(OS.LINUX)
    void onlyTheDescribedSocketGrows() throws IOException {
        try (var named = new DatagramSocket(0, InetAddress.getLoopbackAddress());
                var other = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            named.setSendBufferSize(8192);
            other.setSendBufferSize(8192);
            RtcSocketBuffers.enlarge(MemoryRtc.SDP + "a=candidate:1 1 udp 2122260223 127.0.0.1 " + named.getLocalPort()
                    + " typ host generation 0\r\n");
            assertTrue(named.getSendBufferSize() > 100_000, "it has " + named.getSendBufferSize());
            assertEquals(8192, other.getSendBufferSize());
        }
    }
}
