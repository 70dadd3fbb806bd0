package shoal.verticles.quic;

import java.io.IOException;
import java.net.StandardSocketOptions;
import java.nio.channels.DatagramChannel;
import java.util.Optional;

/** The size of the UDP sockets' buffers. A system that caps them says nothing, and drops the end of each burst. */
public final class SocketBuffers {
    static final int WANTED_BYTES = 4 << 20;

    private SocketBuffers() {}

    /** The cause and the remedy, if the system grants much less than Shoal asks for. */
    public static Optional<String> cap() {
        return cap(WANTED_BYTES);
    }

    static Optional<String> cap(int wanted) {
        try (var socket = DatagramChannel.open()) {
            int granted = socket.setOption(StandardSocketOptions.SO_RCVBUF, wanted)
                    .getOption(StandardSocketOptions.SO_RCVBUF);
            return granted >= wanted / 2
                    ? Optional.empty()
                    : Optional.of("the system caps socket buffers at " + (granted >> 10)
                            + " KiB, which slows transfers. " + remedy(wanted));
        } catch (IOException unknown) {
            return Optional.empty();
        }
    }

    private static String remedy(int wanted) {
        return System.getProperty("os.name").startsWith("Mac")
                ? "Run there: sudo sysctl -w kern.ipc.maxsockbuf=" + 2L * wanted + " && shoal restart"
                : "Run there: sudo sysctl -w net.core.rmem_max=" + wanted + " net.core.wmem_max=" + wanted
                        + " | sudo tee /etc/sysctl.d/50-shoal.conf && shoal restart";
    }
}
