package shoal.verticles.mesh;

import java.io.Closeable;
import java.io.IOException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.CancelledKeyException;
import java.nio.channels.ClosedSelectorException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.group.Mesh;
import shoal.bridge.kernel.group.MeshException;
import shoal.codec.base.Hash256;
import shoal.codec.group.RowShares;

/**
 * A mesh of TCP connections, which the computing thread reads and writes itself. A way over QUIC's event loop would wake two more threads for
 * each exchange, on machines whose cores are all busy (docs/adr/0054).
 */
public final class TcpMesh implements Mesh {
    private static final Logger LOG = LoggerFactory.getLogger(TcpMesh.class);

    /** Members with balanced shares wait less than this for each other. A longer wait hardly notices the 50 µs that waking takes. */
    private static final long SPIN_NANOS = 2_000_000;

    /** After this time a spinning thread offers its core, since the awaited member may be waiting for just that one. */
    private static final long YIELD_NANOS = 100_000;

    private static final long FOREVER_NANOS = Long.MAX_VALUE / 2;

    private final @Nullable Link[] links = new Link[RowShares.MAX_HELPERS + 1];
    private final int[] ranks;
    private final Selector selector;
    private volatile boolean open = true;

    /** @param channels connected, by the other member's rank. The mesh owns them, unless this fails */
    TcpMesh(Map<Integer, SocketChannel> channels, Hash256 key, int own) throws IOException {
        ranks = channels.keySet().stream().mapToInt(Integer::intValue).toArray();
        for (Map.Entry<Integer, SocketChannel> each : channels.entrySet()) {
            each.getValue().setOption(StandardSocketOptions.TCP_NODELAY, true).configureBlocking(false);
            links[each.getKey()] = new Link(each.getValue(), key, own, each.getKey());
        }
        selector = Selector.open();
    }

    @Override
    public boolean has(int rank) {
        return links[rank] != null;
    }

    private Link link(int rank) {
        Link link = links[rank];
        if (link == null) {
            throw new MeshException("there is no link to member " + rank);
        }
        return link;
    }

    @Override
    public void send(int rank, ByteBuffer message) {
        try {
            link(rank).send(message);
        } catch (IOException broken) {
            throw lost(rank, broken);
        }
    }

    @Override
    public boolean isDrained(int rank) {
        try {
            return link(rank).flush();
        } catch (IOException broken) {
            throw lost(rank, broken);
        }
    }

    @Override
    public ByteBuffer receive(int rank, long timeoutNanos, Runnable meanwhile) {
        return receive(rank, SPIN_NANOS, timeoutNanos, meanwhile);
    }

    @Override
    public ByteBuffer await(int rank) {
        return receive(rank, 0, FOREVER_NANOS, () -> {});
    }

    private ByteBuffer receive(int rank, long spinNanos, long timeoutNanos, Runnable meanwhile) {
        Link link = link(rank);
        long heard = System.nanoTime();
        try {
            while (true) {
                long before = link.receivedBytes();
                for (int other : ranks) {
                    isDrained(other);
                }
                ByteBuffer message = link.poll();
                if (message != null) {
                    return message;
                }
                long now = System.nanoTime();
                heard = link.receivedBytes() == before ? heard : now;
                if (now - heard > timeoutNanos) {
                    throw new IOException("it was silent for " + TimeUnit.NANOSECONDS.toMillis(timeoutNanos) + " ms");
                } else if (now - heard >= spinNanos) {
                    sleep(rank, timeoutNanos - (now - heard));
                } else {
                    meanwhile.run();
                    if (now - heard > YIELD_NANOS) {
                        Thread.yield();
                    }
                }
            }
        } catch (IOException | ClosedSelectorException | CancelledKeyException broken) {
            throw lost(rank, broken);
        }
    }

    /** Sleeps until a member sends, or a full socket takes bytes again. */
    private void sleep(int awaited, long mostNanos) throws IOException {
        for (int rank : ranks) {
            int wanted = (rank == awaited ? SelectionKey.OP_READ : 0) | (isDrained(rank) ? 0 : SelectionKey.OP_WRITE);
            link(rank).channel.register(selector, wanted);
        }
        selector.select(_ -> {}, 1 + TimeUnit.NANOSECONDS.toMillis(mostNanos));
        // The kernel would otherwise look after the selector for each packet, while this thread spins.
        selector.keys().forEach(key -> key.interestOps(0));
        selector.selectNow(_ -> {});
    }

    private MeshException lost(int rank, Exception cause) {
        return new MeshException(
                open ? "member " + rank + " is lost: " + cause.getMessage() : "the group has ended", cause);
    }

    @Override
    public boolean isOpen() {
        return open;
    }

    @Override
    public void close() {
        open = false;
        close(selector);
        for (int rank : ranks) {
            close(link(rank).channel);
        }
    }

    static void close(Closeable socket) {
        try {
            socket.close();
        } catch (IOException failure) {
            LOG.debug("a group's socket did not close: {}", failure.toString());
        }
    }
}
