package shoal.verticles.torrent.webrtc;

import io.netty.channel.ChannelException;
import io.netty.channel.epoll.Epoll;
import io.netty.channel.unix.Socket;
import java.io.File;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Enlarges the buffers of the WebRTC library's sockets, for which it has no setting. Linux charges a socket for the packets that wait for
 * a slow network card, and by default refuses them from about 90 on. SCTP takes that for congestion, and so had a third of a link of
 * 100 Mbit/s.
 */
final class RtcSocketBuffers {
    private static final Logger LOG = LoggerFactory.getLogger(RtcSocketBuffers.class);
    private static final Pattern PORT = Pattern.compile("(?m)^a=candidate:\\S+ \\d+ udp \\d+ \\S+ (\\d{1,5}) typ host");

    /** The most that a tab lets be on its way. The system may grant less. */
    private static final int BYTES = 1 << 20;

    private RtcSocketBuffers() {}

    /** @param description this process's own offer or answer, which names the sockets by their ports */
    static void enlarge(String description) {
        if (!Epoll.isAvailable()) {
            return;
        }
        Set<Integer> ports = PORT.matcher(description)
                .results()
                .map(found -> Integer.valueOf(found.group(1)))
                .collect(Collectors.toSet());
        for (String descriptor : Objects.requireNonNullElse(new File("/proc/self/fd").list(), new String[0])) {
            try {
                var socket = new Socket(Integer.parseInt(descriptor));
                if (socket.localAddress() instanceof InetSocketAddress bound && ports.contains(bound.getPort())) {
                    socket.setSendBufferSize(BYTES);
                    socket.setReceiveBufferSize(BYTES);
                }
            } catch (IOException | ChannelException noSocket) {
                LOG.trace("descriptor {} is passed over: {}", descriptor, noSocket.getMessage());
            }
        }
    }
}
