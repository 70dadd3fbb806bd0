package shoal.verticles.quic;

import io.netty.channel.Channel;
import io.netty.handler.codec.quic.QuicChannel;
import io.netty.handler.codec.quic.QuicConnectionStats;
import io.vertx.core.internal.net.QuicConnectionInternal;
import io.vertx.core.net.QuicConnection;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedSet;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.PeerAddress;
import shoal.verticles.quic.StrangerLog.Cause;

/**
 * Bounds the connections that others have made and that have no rights: from a handshake's first packet until the hello is admitted,
 * and a guest's for good. They have a small pool, a time limit, and an allowance of bytes and streams. On the endpoint's event loop.
 *
 * <p>A member is a stranger too at first, perhaps at the address of a thousand others. So a newcomer is never turned away: the oldest
 * connection of the address that has the most gives way.
 *
 * <p>QUIC's own windows cannot be the allowance. They are announced before the peer is known and cannot be widened on request, so
 * small ones would slow members down. What the transport has received bounds what it holds, in order or not.
 */
final class UnauthenticatedConnections {
    static final int PLACES = 128;
    static final int ALLOWED_BYTES = 64 * 1024;
    static final int ALLOWED_STREAMS = 16;

    /**
     * The time for the handshake and the hello together. A JVM that starts on a busy machine can need over 10 s. A shorter time would guard nothing, since any stranger may stay this long as a guest.
     */
    private static final Duration UNTIL_HELLO = Duration.ofSeconds(30);

    /** Several times what the pings of a relay's guest take. */
    private static final int RELAYED_BYTES_PER_SECOND = 256;

    /** The transport is asked for its counts when so much has come from all peers together. */
    private static final int COUNT_AFTER_BYTES = 256 * 1024;

    private final UdpPacketRouter underlay;
    private final StrangerLog log;
    private final Map<Channel, Stranger> all = new HashMap<>();

    /** The pool, by IPv4 address or IPv6 network, each oldest first. */
    private final Map<String, SequencedSet<Stranger>> pool = new LinkedHashMap<>();

    private int pooled;
    private long arrivals;
    private int uncounted;

    private static final class Stranger {
        final QuicChannel channel;
        final InetSocketAddress origin;
        final String subscriber;
        final long number;
        final long sinceNanos = System.nanoTime();

        @Nullable Future<?> limit;

        int streams;
        boolean isRelayed;
        boolean isRefused;

        Stranger(QuicChannel channel, InetSocketAddress origin, long number) {
            this.channel = channel;
            this.origin = origin;
            this.number = number;
            // Aliases cost nothing, so all that a relay hides count as one address.
            subscriber = Ip.isAlias(origin)
                    ? ""
                    : PeerAddress.of(origin.getAddress().getAddress(), 0).subscriber();
        }
    }

    UnauthenticatedConnections(UdpPacketRouter underlay, StrangerLog log) {
        this.underlay = underlay;
        this.log = log;
    }

    /** A handshake begins, from an address that is proven. */
    void arrived(QuicChannel channel) {
        var origin = underlay.origin((InetSocketAddress) Objects.requireNonNull(channel.remoteSocketAddress()));
        var stranger = new Stranger(channel, origin, arrivals++);
        all.put(channel, stranger);
        pool.computeIfAbsent(stranger.subscriber, _ -> new LinkedHashSet<>()).add(stranger);
        pooled++;
        limit(stranger, UNTIL_HELLO);
        channel.closeFuture().addListener(_ -> closed(channel));
        if (pooled > PLACES) {
            SequencedSet<Stranger> most = pool.values().stream()
                    .max(Comparator.<SequencedSet<Stranger>>comparingInt(SequencedSet::size)
                            .thenComparingLong(each -> -each.getFirst().number))
                    .orElseThrow();
            drop(most.getFirst(), Cause.FULL, "it gave way to a newer connection");
        }
    }

    /** The peer has rights, so nothing here bounds it any longer. */
    void admitted(QuicConnection connection) {
        Stranger stranger = of(connection);
        if (stranger != null) {
            forget(stranger);
        }
    }

    /** The peer is a guest, and may stay for so long from now. */
    void welcomed(QuicConnection connection, Duration stay) {
        Stranger stranger = of(connection);
        if (stranger != null) {
            limit(stranger, stay);
        }
    }

    /** The peer has been told no, and has so long to read it. */
    void refused(QuicConnection connection, Duration stay) {
        Stranger stranger = of(connection);
        if (stranger == null) { // It was admitted, and has broken the protocol since.
            Channel channel = channel(connection);
            channel.eventLoop().schedule(() -> channel.close(), stay.toMillis(), TimeUnit.MILLISECONDS);
        } else {
            stranger.isRefused = true;
            limit(stranger, stay);
        }
    }

    /** A guest has registered at this open relay, whose own bound it counts against. It may stay, and its allowance grows. */
    void relayed(QuicConnection connection) {
        Stranger stranger = of(connection);
        if (stranger != null) {
            stranger.isRelayed = true;
            leavePool(stranger);
        }
    }

    /** Counts a stream that the peer has opened. False if that was one too many, and the connection ends. */
    boolean mayOpen(QuicConnection connection) {
        Stranger stranger = of(connection);
        if (stranger != null && ++stranger.streams > ALLOWED_STREAMS) {
            drop(stranger, Cause.GREEDY, "more than " + ALLOWED_STREAMS + " streams");
        }
        return channel(connection).config().isAutoRead();
    }

    /** A datagram is about to reach the connections that others have made. */
    void receiving(int bytes) {
        if (all.isEmpty() || (uncounted += bytes) < COUNT_AFTER_BYTES) {
            return;
        }
        uncounted = 0;
        long now = System.nanoTime();
        for (Stranger stranger : List.copyOf(all.values())) {
            long seconds = stranger.isRelayed ? TimeUnit.NANOSECONDS.toSeconds(now - stranger.sinceNanos) : 0;
            QuicConnectionStats counts = stranger.channel.collectStats().getNow();
            if (counts != null && counts.recvBytes() > ALLOWED_BYTES + seconds * RELAYED_BYTES_PER_SECOND) {
                drop(stranger, Cause.GREEDY, counts.recvBytes() + " bytes");
            }
        }
    }

    /** How many places of the pool are taken. */
    int pooled() {
        return pooled;
    }

    private @Nullable Stranger of(QuicConnection connection) {
        return all.get(channel(connection));
    }

    private static Channel channel(QuicConnection connection) {
        return ((QuicConnectionInternal) connection).channelHandlerContext().channel();
    }

    private void limit(Stranger stranger, Duration stay) {
        cancelLimit(stranger);
        stranger.limit = stranger.channel
                .eventLoop()
                .schedule(() -> drop(stranger, Cause.SLOW, "its time is over"), stay.toMillis(), TimeUnit.MILLISECONDS);
    }

    private static void cancelLimit(Stranger stranger) {
        if (stranger.limit != null) {
            stranger.limit.cancel(false);
        }
    }

    private void drop(Stranger stranger, Cause cause, String detail) {
        forget(stranger);
        if (!stranger.isRefused) { // else it is counted already
            log.refused(Ip.endpoint(stranger.origin), cause, detail);
        }
        // The codec may be in the middle of this connection's packet, so it only stops reading now.
        stranger.channel.config().setAutoRead(false);
        stranger.channel.eventLoop().execute(stranger.channel::close);
    }

    private void closed(Channel channel) {
        Stranger stranger = all.get(channel);
        if (stranger != null) {
            forget(stranger);
        }
    }

    private void forget(Stranger stranger) {
        all.remove(stranger.channel);
        leavePool(stranger);
    }

    private void leavePool(Stranger stranger) {
        cancelLimit(stranger);
        SequencedSet<Stranger> same = pool.get(stranger.subscriber);
        if (same != null && same.remove(stranger)) {
            pooled--;
            if (same.isEmpty()) {
                pool.remove(stranger.subscriber);
            }
        }
    }
}
