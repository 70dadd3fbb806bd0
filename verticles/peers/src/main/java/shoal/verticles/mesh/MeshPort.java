package shoal.verticles.mesh;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.group.Mesh;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;

/**
 * Builds a node's meshes. Each member dials those of higher rank, so only helpers listen, and a node opens its port when it is considered as one. A
 * caller begins with a ticket that is derived from the mesh's key and both ranks; any other caller is hung up on. This class is thread-safe,
 * and its methods block.
 */
public final class MeshPort implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(MeshPort.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(5);
    private static final int MAX_CALLERS = 256;
    static final Duration UNUSED = Duration.ofMinutes(1);

    private final Endpoint address;
    private final Map<Hash256, CompletableFuture<SocketChannel>> expected = new ConcurrentHashMap<>();
    private final Semaphore callers = new Semaphore(MAX_CALLERS);
    private @Nullable ServerSocketChannel server;
    private long usedNanos;
    private boolean closed;

    /** @param address where it will listen; port 0 stands for any */
    public MeshPort(Endpoint address) {
        this.address = address;
    }

    /** One member's place in a mesh that is being built. Closing it hangs up on the callers that no mesh has taken. */
    public final class Seat implements AutoCloseable {
        private final Hash256 key;
        private final int rank;
        private final Map<Integer, CompletableFuture<SocketChannel>> calls = new ConcurrentHashMap<>();

        private Seat(Hash256 key, int rank) {
            this.key = key;
            this.rank = rank;
            for (int lower = 0; lower < rank; lower++) {
                var call = new CompletableFuture<SocketChannel>();
                calls.put(lower, call);
                expected.put(ticket(key, lower, rank), call);
            }
        }

        /**
         * Dials the members of higher rank, and waits for these of lower rank.
         *
         * @throws IOException naming the member that could not be reached
         */
        public Mesh link(Set<Integer> lower, Map<Integer, Endpoint> higher) throws IOException {
            var channels = new HashMap<Integer, SocketChannel>();
            try {
                for (Map.Entry<Integer, Endpoint> member : higher.entrySet()) {
                    channels.put(member.getKey(), dial(member.getValue(), ticket(key, rank, member.getKey())));
                }
                for (int member : lower) {
                    channels.put(member, awaitCall(member));
                }
                return new TcpMesh(channels, key, rank);
            } catch (IOException | RuntimeException failure) {
                channels.values().forEach(TcpMesh::close);
                throw failure;
            } finally {
                close();
            }
        }

        /** As rank 0, measures the link to the seat of rank 1 in place of a mesh. Returns its bits a second. */
        public long sendBursts(Endpoint other) throws IOException {
            return Gauging.send(dial(other, ticket(key, 0, 1)));
        }

        /** The other end of {@link #sendBursts}. */
        public void confirmBursts() throws IOException {
            try {
                Gauging.confirm(awaitCall(0));
            } finally {
                close();
            }
        }

        private SocketChannel awaitCall(int member) throws IOException {
            try {
                SocketChannel channel = calls.getOrDefault(member, CompletableFuture.failedFuture(new IOException()))
                        .get(TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
                calls.remove(member);
                return channel;
            } catch (TimeoutException | ExecutionException silent) {
                throw new IOException("member " + member + " has not reached TCP port " + port() + " here", silent);
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
                throw new IOException("linking was interrupted", interrupted);
            }
        }

        @Override
        public void close() {
            for (int lower = 0; lower < rank; lower++) {
                expected.remove(ticket(key, lower, rank));
            }
            calls.values().forEach(call -> {
                call.completeExceptionally(new IOException("the seat is closed"));
                if (!call.isCompletedExceptionally()) {
                    TcpMesh.close(call.join());
                }
            });
            calls.clear();
        }
    }

    /** From now on, members of lower rank may call. The key must be new. */
    public Seat seat(Hash256 key, int rank) {
        return new Seat(key, rank);
    }

    /** Closes the port if it was neither asked for nor awaited a call for a minute. Meshes that stand do not need it. This does not block. */
    public synchronized void closeIfUnused(long nowNanos) {
        if (!expected.isEmpty()) {
            usedNanos = nowNanos;
        } else if (server != null && nowNanos - usedNanos >= UNUSED.toNanos()) {
            forget(server);
        }
    }

    /** The port on which it listens, from this call until {@link #closeIfUnused} closes it. */
    public synchronized int port() throws IOException {
        if (closed) {
            throw new IOException("the process stops");
        }
        usedNanos = System.nanoTime();
        if (server == null) {
            var opened = ServerSocketChannel.open();
            try {
                opened.bind(new InetSocketAddress(address.host(), address.port()));
            } catch (IOException taken) {
                opened.close();
                throw new IOException(
                        "TCP " + address + " cannot be opened: " + taken.getMessage()
                                + ". Choose another compute.groupPort",
                        taken);
            }
            server = opened;
            Thread.ofVirtual().name("mesh-port").start(() -> accept(opened));
        }
        return ((InetSocketAddress) server.getLocalAddress()).getPort();
    }

    private void accept(ServerSocketChannel from) {
        try {
            while (true) {
                SocketChannel caller = from.accept();
                if (callers.tryAcquire()) {
                    Thread.ofVirtual().start(() -> admit(caller));
                } else {
                    TcpMesh.close(caller);
                }
            }
        } catch (IOException ended) {
            LOG.debug("the port of groups is closed: {}", ended.toString());
            forget(from);
        }
    }

    /** The next invitation opens the port again. */
    private synchronized void forget(ServerSocketChannel ended) {
        TcpMesh.close(ended);
        if (server == ended) {
            server = null;
        }
    }

    private void admit(SocketChannel caller) {
        try {
            caller.socket().setSoTimeout((int) TIMEOUT.toMillis());
            byte[] ticket = caller.socket().getInputStream().readNBytes(Hash256.SIZE_BYTES);
            var call = ticket.length == Hash256.SIZE_BYTES ? expected.remove(Hash256.of(ticket)) : null;
            if (call == null || !call.complete(caller)) {
                TcpMesh.close(caller);
            }
        } catch (IOException silent) {
            TcpMesh.close(caller);
        } finally {
            callers.release();
        }
    }

    /** @throws IOException with the remedy, if nothing takes connections there */
    public static void probe(Endpoint member) throws IOException {
        dial(member, Hash256.ZERO).close();
    }

    private static SocketChannel dial(Endpoint member, Hash256 ticket) throws IOException {
        SocketChannel channel = SocketChannel.open();
        try {
            channel.socket().connect(new InetSocketAddress(member.host(), member.port()), (int) TIMEOUT.toMillis());
            channel.write(ByteBuffer.wrap(ticket.toBytes()));
            return channel;
        } catch (IOException unreachable) {
            channel.close();
            throw new IOException(
                    "TCP " + member + " cannot be reached (" + unreachable.getMessage()
                            + "). Set compute.groupPort on that machine, and open that port in its firewall",
                    unreachable);
        }
    }

    private static Hash256 ticket(Hash256 key, int from, int to) {
        return Hash256.sha256(new byte[] {(byte) from, (byte) to}, key.toBytes());
    }

    @Override
    public synchronized void close() {
        closed = true;
        if (server != null) {
            TcpMesh.close(server);
        }
    }
}
