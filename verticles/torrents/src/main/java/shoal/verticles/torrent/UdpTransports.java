package shoal.verticles.torrent;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.verticles.peer.AddressScopes;
import shoal.verticles.torrent.mainline.MainlineDiscovery;
import shoal.verticles.torrent.spi.ByteStream;
import shoal.verticles.torrent.spi.Dialer;
import shoal.verticles.torrent.spi.Discovery;
import shoal.verticles.torrent.udp.UdpSocket;
import shoal.verticles.torrent.utp.UtpEndpoint;

/**
 * The UDP port that uTP and the Mainline DHT share. A process that listens on loopback or not at all cannot reach other machines from
 * there, so it gets a second socket when it needs one, which takes no connections.
 */
final class UdpTransports implements Dialer {
    private record Port(UdpSocket socket, UtpEndpoint utp) {
        void close() {
            utp.close();
            socket.close();
        }
    }

    private final Context context;
    private @Nullable Port listening;
    private @Nullable Port outward;
    private boolean onLoopback;
    private boolean closed;

    UdpTransports(Context context) {
        this.context = context;
    }

    /**
     * Binds the port, in place of an earlier one, and returns its number.
     *
     * @param incoming null to refuse uTP
     */
    int listen(InetAddress host, int port, @Nullable Consumer<ByteStream> incoming) throws IOException {
        if (listening != null) {
            listening.close();
        }
        try {
            listening = open(new InetSocketAddress(host, port), incoming);
        } catch (IOException taken) {
            throw new IOException(
                    "UDP port " + port + " of " + host.getHostAddress() + " cannot be used for torrent clients: "
                            + taken.getMessage() + ". Choose another with torrent.port or --torrent-port.",
                    taken);
        }
        onLoopback = host.isLoopbackAddress();
        return listening.socket.port();
    }

    private Port open(InetSocketAddress address, @Nullable Consumer<ByteStream> incoming) throws IOException {
        var socket = new UdpSocket(context, address);
        return new Port(socket, new UtpEndpoint(context, socket, incoming));
    }

    private Port portFor(List<Endpoint> targets) throws IOException {
        if (closed) {
            throw new IOException("this process stops");
        }
        if (listening != null && (!onLoopback || targets.stream().allMatch(AddressScopes::namesThisMachine))) {
            return listening;
        }
        if (outward == null) {
            outward = open(new InetSocketAddress(0), null);
        }
        return outward;
    }

    Discovery joinDht(List<Endpoint> routers) throws IOException {
        Port port = portFor(routers);
        return new MainlineDiscovery(context.owner(), port.socket, routers, port.equals(outward));
    }

    @Override
    public Future<ByteStream> dial(Endpoint peer) {
        try {
            return portFor(List.of(peer)).utp.dial(peer);
        } catch (IOException noSocket) {
            return Future.failedFuture(noSocket);
        }
    }

    void close() {
        closed = true;
        if (listening != null) {
            listening.close();
        }
        if (outward != null) {
            outward.close();
        }
    }
}
