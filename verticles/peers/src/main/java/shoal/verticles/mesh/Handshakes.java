package shoal.verticles.mesh;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.channels.SocketChannel;
import java.util.ArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import shoal.codec.base.Endpoint;

/**
 * Times the way to another node's {@link MeshPort} by TCP handshakes. The other machine's kernel answers them, so they take what an exchange
 * takes. A ping over QUIC wakes two event loops, and in a young process that takes longer than a local network does.
 */
public final class Handshakes {
    private static final int TRIES = 9;

    /** Up to here the thread spins, as it does in an exchange. */
    private static final long SPIN_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    /** This outlasts the repetition of one lost packet, and bounds all tries together. */
    private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(2);

    private Handshakes() {}

    /**
     * The median round trip of a few, in nanoseconds. The shortest would hide a link's jitter, which every exchange meets. It blocks.
     *
     * @throws IOException if the port cannot be reached
     */
    public static long median(Endpoint port) throws IOException {
        var address = new InetSocketAddress(port.host(), port.port());
        long end = System.nanoTime() + TIMEOUT_NANOS;
        var times = new ArrayList<Long>();
        while (times.size() < TRIES) {
            try {
                times.add(once(address, end));
            } catch (IOException unreachable) {
                if (!times.isEmpty()) {
                    break;
                }
                throw new IOException(
                        "TCP " + port + " cannot be reached (" + unreachable.getMessage()
                                + "). Set compute.groupPort on that machine, and open that port in its firewall",
                        unreachable);
            }
        }
        return times.stream().sorted().toList().get(times.size() / 2);
    }

    private static long once(InetSocketAddress address, long endNanos) throws IOException {
        try (SocketChannel channel = SocketChannel.open()) {
            channel.configureBlocking(false);
            long begun = System.nanoTime();
            channel.connect(address);
            while (!channel.finishConnect()) {
                long now = System.nanoTime();
                if (now - endNanos > 0) {
                    throw new IOException("no answer");
                } else if (now - begun > SPIN_NANOS) {
                    LockSupport.parkNanos(SPIN_NANOS / 5);
                } else {
                    Thread.yield();
                }
            }
            return System.nanoTime() - begun;
        }
    }
}
