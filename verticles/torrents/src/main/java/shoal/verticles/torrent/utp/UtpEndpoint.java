package shoal.verticles.torrent.utp;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.PeerAddress;
import shoal.codec.base.Quota;
import shoal.codec.base.Throttle;
import shoal.core.utp.UtpConnection;
import shoal.core.utp.UtpPacket;
import shoal.verticles.driver.RateLimitedLog;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.torrent.spi.ByteStream;
import shoal.verticles.torrent.spi.Dialer;
import shoal.verticles.torrent.udp.UdpSocket;

/** All uTP connections on one socket: it dials, accepts, and gives each datagram to its connection. */
public final class UtpEndpoint implements Dialer {
    /** Connections that have not yet proven their address. The oldest gives way, so forged SYNs cannot lock others out for long. */
    private static final int MAX_HALF_OPEN = 256;

    private static final int MAX_HALF_OPEN_OF_ONE = 64;
    private static final int MAX_ACCEPTED = 2_048;
    private static final int MAX_ACCEPTED_OF_ONE = 128;
    private static final int RESETS_PER_SECOND = 50;
    private static final long RESOLVE_SECONDS = 3;

    private record Key(PeerAddress peer, int receiveId) {
        Key {
            receiveId &= 0xffff;
        }
    }

    private final Context context;
    private final UdpSocket socket;
    private final @Nullable Consumer<ByteStream> acceptor;
    private final SecureRandom random = new SecureRandom();
    private final Map<Key, UtpStream> streams = new HashMap<>();
    private final LinkedHashSet<UtpStream> halfOpen = new LinkedHashSet<>();
    private final Set<UtpStream> touched = new LinkedHashSet<>();
    private final RateLimitedLog faults = new RateLimitedLog(UtpEndpoint.class);
    private final Quota<String> opening = new Quota<>(Integer.MAX_VALUE, MAX_HALF_OPEN_OF_ONE);
    private final Quota<String> accepted = new Quota<>(MAX_ACCEPTED, MAX_ACCEPTED_OF_ONE);
    private final Throttle<String> resets = new Throttle<>(RESETS_PER_SECOND, RESETS_PER_SECOND);
    private final ByteBuffer outgoing = ByteBuffer.allocateDirect(2_048);
    private boolean closed;

    /**
     * @param socket remains the caller's to close
     * @param acceptor gets the streams that others open; null to refuse them
     */
    public UtpEndpoint(Context context, UdpSocket socket, @Nullable Consumer<ByteStream> acceptor) {
        this.context = context;
        this.socket = socket;
        this.acceptor = acceptor;
        socket.add(new UdpSocket.Receiver() {
            @Override
            public void receive(PeerAddress from, ByteBuffer datagram) {
                UtpPacket packet = UtpPacket.parse(datagram);
                if (packet != null) {
                    route(from, packet);
                }
            }

            @Override
            public void endOfBatch() {
                faults.forEach(touched, UtpStream::tick);
                touched.clear();
            }
        });
    }

    @Override
    public Future<ByteStream> dial(Endpoint peer) {
        return socket.resolve(peer).timeout(RESOLVE_SECONDS, TimeUnit.SECONDS).compose(addresses -> {
            if (closed) {
                return Future.failedFuture("this process stops");
            }
            Key key;
            do {
                key = new Key(addresses.getFirst(), random.nextInt());
            } while (streams.containsKey(key));
            UtpStream stream = open(key, UtpConnection.dial(key.receiveId, key.peer.isV6(), random));
            stream.tick();
            return stream.connected();
        });
    }

    /** Notifies every peer once, and ends all streams. */
    public void close() {
        closed = true;
        List.copyOf(streams.values()).forEach(stream -> stream.abandon("this process stops"));
    }

    private void route(PeerAddress from, UtpPacket packet) {
        int id = packet.connectionId();
        boolean isSyn = packet.type() == UtpPacket.Type.SYN;
        var key = new Key(from, isSyn ? id + 1 : id);
        UtpStream stream = streams.get(key);
        if (stream == null && isSyn) {
            stream = accept(key, packet);
        }
        // A peer that has forgotten the connection can only repeat the id under which this side sends.
        for (int offset = -1; stream == null && packet.type() == UtpPacket.Type.RESET && offset <= 1; offset += 2) {
            stream = streams.get(new Key(from, id + offset));
        }
        if (stream != null) {
            stream.receive(packet);
            touched.add(stream);
        } else if (packet.type() != UtpPacket.Type.RESET
                && packet.type() != UtpPacket.Type.STATE
                && resets.allows("", StateMachineDriver.nowNanos())) {
            send(from, packet.reset());
        }
    }

    private @Nullable UtpStream accept(Key key, UtpPacket syn) {
        if (acceptor == null || closed || !opening.take(key.peer.subscriber())) {
            return null;
        }
        if (halfOpen.size() >= MAX_HALF_OPEN) {
            halfOpen.removeFirst().abandon("too many connections are being opened");
        }
        UtpStream stream = open(key, UtpConnection.accept(syn, key.peer.isV6(), random));
        halfOpen.add(stream);
        stream.connected()
                .andThen(_ -> {
                    halfOpen.remove(stream);
                    opening.release(key.peer.subscriber());
                })
                .onSuccess(_ -> {
                    if (accepted.take(key.peer.subscriber())) {
                        stream.ended().onComplete(_ -> accepted.release(key.peer.subscriber()));
                        acceptor.accept(stream);
                    } else {
                        stream.abandon("too many connections");
                    }
                });
        return stream;
    }

    private UtpStream open(Key key, UtpConnection machine) {
        var stream = new UtpStream(context, key.peer, machine, packet -> send(key.peer, packet));
        streams.put(key, stream);
        stream.ended().onComplete(_ -> streams.remove(key));
        return stream;
    }

    private void send(PeerAddress to, UtpPacket packet) {
        socket.send(to, packet.writeTo(outgoing.clear()).flip());
    }
}
