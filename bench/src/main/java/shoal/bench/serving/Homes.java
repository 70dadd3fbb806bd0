package shoal.bench.serving;

import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import shoal.codec.base.Endpoint;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.UdpPath;

/** Two homes on loopback. Each process is reached through a path of its own, which delays what comes from the other home. */
final class Homes implements AutoCloseable {
    private final long oneWayMillis;
    private final Map<Integer, Boolean> isFarByPort = new ConcurrentHashMap<>();
    private final List<UdpPath> paths = new ArrayList<>();

    Homes(long roundTripMillis) {
        oneWayMillis = roundTripMillis / 2;
    }

    /** The options of one more process. */
    List<String> options(boolean far) throws SocketException {
        int port;
        try (var free = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            port = free.getLocalPort();
        }
        isFarByPort.put(port, far);
        var path = new UdpPath(new Endpoint("127.0.0.1", port), Conditions.of(0, oneWayMillis), port);
        paths.add(path);
        // A process dials from the port that it listens on. Any other sender counts as far.
        path.near(sender -> Boolean.valueOf(far).equals(isFarByPort.get(((InetSocketAddress) sender).getPort())));
        return List.of("--port", String.valueOf(port), "--set", "quic.advertise=" + path.entrance());
    }

    @Override
    public void close() {
        paths.forEach(UdpPath::close);
    }
}
