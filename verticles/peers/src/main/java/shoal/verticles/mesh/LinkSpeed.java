package shoal.verticles.mesh;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.DatagramSocket;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.nio.file.Files;
import java.nio.file.Path;
import shoal.codec.base.Endpoint;

/** The speed that this machine's network adapter has negotiated, as Linux tells it in sysfs. */
public final class LinkSpeed {
    /** Virtual adapters name 10 Mb/s where they know nothing. */
    private static final int LEAST_MEGABITS = 100;

    private LinkSpeed() {}

    /** In megabits a second, of the adapter that leads to a peer. It is 0 for loopback and Wi-Fi, and on other systems. It blocks. */
    public static int towards(Endpoint peer) {
        // Connecting a datagram socket chooses the route, and sends nothing.
        try (var socket = new DatagramSocket()) {
            socket.connect(new InetSocketAddress(peer.host(), peer.port()));
            NetworkInterface adapter = NetworkInterface.getByInetAddress(socket.getLocalAddress());
            return adapter == null ? 0 : read(Path.of("/sys/class/net", adapter.getName(), "speed"));
        } catch (IOException | UncheckedIOException | IllegalArgumentException untold) {
            return 0;
        }
    }

    static int read(Path file) throws IOException {
        int megabits = Integer.parseInt(Files.readString(file).strip());
        return megabits < LEAST_MEGABITS ? 0 : megabits;
    }
}
