package shoal.verticles.torrent.udp;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.io.IOException;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.net.UnknownHostException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedSelectorException;
import java.nio.channels.DatagramChannel;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.UnsupportedAddressTypeException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.base.PeerAddress;
import shoal.verticles.driver.RateLimitedLog;

/**
 * A non-blocking UDP socket that is read and written on one context; a thread of its own only waits for it to become
 * readable. Vert.x's datagram socket is unsuitable for uTP: it reads one datagram a turn, and allocates the whole
 * socket buffer's size for each.
 */
public final class UdpSocket {
    private static final Logger LOG = LoggerFactory.getLogger(UdpSocket.class);
    private static final int SOCKET_BUFFER_BYTES = 4 << 20;
    private static final int BATCH = 64;

    /** One protocol on the socket. Each gets every datagram, and ignores those that are not its own. */
    public interface Receiver {
        /** @param datagram valid until this returns; its position must stay */
        void receive(PeerAddress from, ByteBuffer datagram);

        /** No more datagrams follow in this turn, so acknowledgements that were put off are due. */
        default void endOfBatch() {}
    }

    private final Context context;
    private final DatagramChannel channel;
    private final Selector selector;
    private final InetSocketAddress bound;
    private final ByteBuffer incoming = ByteBuffer.allocateDirect(65_536);
    private final List<Receiver> receivers = new ArrayList<>();
    private final RateLimitedLog faults = new RateLimitedLog(UdpSocket.class);
    private final Semaphore drained = new Semaphore(0);

    /** @throws IOException if the address cannot be bound */
    public UdpSocket(Context context, InetSocketAddress address) throws IOException {
        this.context = context;
        channel = DatagramChannel.open();
        try {
            channel.setOption(StandardSocketOptions.SO_RCVBUF, SOCKET_BUFFER_BYTES)
                    .setOption(StandardSocketOptions.SO_SNDBUF, SOCKET_BUFFER_BYTES)
                    .bind(address)
                    .configureBlocking(false);
            bound = (InetSocketAddress) channel.getLocalAddress();
            selector = Selector.open();
        } catch (IOException failure) {
            channel.close();
            throw failure;
        }
        channel.register(selector, SelectionKey.OP_READ);
        Thread.ofPlatform().daemon().name("udp " + bound.getPort()).start(this::watch);
    }

    public int port() {
        return bound.getPort();
    }

    /** Whether it can send to addresses of that family. A socket on the IPv6 wildcard takes both. */
    public boolean speaks(boolean v6) {
        boolean isV6 = bound.getAddress() instanceof Inet6Address;
        return v6 == isV6 || isV6 && bound.getAddress().isAnyLocalAddress();
    }

    public void add(Receiver receiver) {
        receivers.add(receiver);
    }

    /** A datagram that the system does not take is lost, as it might be on the way. The buffer's position stays. */
    public void send(PeerAddress to, ByteBuffer datagram) {
        try {
            channel.send(datagram.duplicate(), new InetSocketAddress(InetAddress.getByAddress(to.ip()), to.port()));
        } catch (IOException | UnsupportedAddressTypeException unsent) {
            LOG.trace("a datagram to {} was not sent: {}", to, unsent.toString());
        }
    }

    /** The addresses of a host that this socket can send to. The lookup takes no worker, since it may last for seconds. */
    public Future<List<PeerAddress>> resolve(Endpoint named) {
        var found = new CompletableFuture<List<PeerAddress>>();
        Thread.startVirtualThread(() -> {
            try {
                List<PeerAddress> usable = Stream.of(InetAddress.getAllByName(named.host()))
                        .map(host -> PeerAddress.of(host.getAddress(), named.port()))
                        .filter(address -> address.isUnicast() && speaks(address.isV6()))
                        .toList();
                if (usable.isEmpty()) {
                    found.completeExceptionally(
                            new IOException("its address cannot be reached from " + bound.getHostString()));
                } else {
                    found.complete(usable);
                }
            } catch (UnknownHostException unknown) {
                found.completeExceptionally(new IOException("there is no host by that name", unknown));
            }
        });
        return Future.fromCompletionStage(found, context);
    }

    public void close() {
        try (channel) {
            selector.close();
        } catch (IOException failure) {
            LOG.debug("UDP port {} was not closed: {}", port(), failure.toString());
        }
        drained.release();
    }

    private void watch() {
        try {
            while (true) {
                if (selector.select(_ -> {}) > 0) {
                    context.runOnContext(_ -> drain());
                    drained.acquire();
                }
            }
        } catch (ClosedSelectorException closed) {
            LOG.trace("UDP port {} is closed", port());
        } catch (IOException | InterruptedException | RejectedExecutionException failure) {
            LOG.debug("UDP port {} is read no longer: {}", port(), failure.toString());
            close();
        }
    }

    private void drain() {
        try {
            for (int i = 0; i < BATCH && channel.receive(incoming.clear()) instanceof InetSocketAddress sender; i++) {
                incoming.flip();
                PeerAddress from = PeerAddress.of(sender.getAddress().getAddress(), sender.getPort());
                if (incoming.hasRemaining() && from.isUnicast()) {
                    faults.forEach(receivers, receiver -> receiver.receive(from, incoming));
                }
            }
        } catch (IOException failure) {
            LOG.debug("UDP port {} could not be read: {}", port(), failure.toString());
        } finally {
            drained.release();
        }
        faults.forEach(receivers, Receiver::endOfBatch);
    }
}
