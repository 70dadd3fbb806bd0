package shoal.verticles.mesh;

import java.io.EOFException;
import java.io.IOException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import shoal.core.group.Bursts;

/**
 * The two ends of {@link Bursts} on a connection, which they close. The bytes mean nothing and are not encrypted, since a young process
 * encrypts more slowly than a cable carries. Both methods block.
 */
final class Gauging {
    /** No group could use a link that needs longer. */
    private static final long MOST_SECONDS = 4;

    private static final int BUFFER_BYTES = 64 << 10;

    private Gauging() {}

    /** Returns the link's bits a second. */
    static long send(SocketChannel channel) throws IOException {
        try (channel) {
            prepare(channel);
            // A tunnel may compress.
            var noise = new byte[BUFFER_BYTES];
            ThreadLocalRandom.current().nextBytes(noise);
            ByteBuffer buffer = ByteBuffer.allocateDirect(BUFFER_BYTES).put(noise);
            // An empty burst waits for the other end's thread.
            burst(channel, buffer, 0);
            var bursts = new Bursts();
            while (bursts.nextBytes() > 0) {
                long begun = System.nanoTime();
                burst(channel, buffer, bursts.nextBytes());
                bursts.took(System.nanoTime() - begun);
            }
            return bursts.bitsPerSecond();
        }
    }

    private static void burst(SocketChannel channel, ByteBuffer buffer, int bytes) throws IOException {
        channel.write(ByteBuffer.allocate(Integer.BYTES).putInt(0, bytes));
        for (int left = bytes; left > 0; ) {
            left -= channel.write(buffer.clear().limit(Math.min(left, BUFFER_BYTES)));
        }
        if (!fill(channel, ByteBuffer.allocate(1))) {
            throw new EOFException("the other node has hung up");
        }
    }

    /** Confirms each burst, until the sender hangs up. */
    static void confirm(SocketChannel channel) throws IOException {
        try (channel) {
            prepare(channel);
            ByteBuffer buffer = ByteBuffer.allocateDirect(BUFFER_BYTES);
            while (fill(channel, buffer.clear().limit(Integer.BYTES))) {
                int left = buffer.getInt(0);
                if (left < 0 || left > Bursts.MOST_BYTES) {
                    throw new IOException("a burst has " + left + " bytes, allowed 0.." + Bursts.MOST_BYTES);
                }
                for (; left > 0; left -= BUFFER_BYTES) {
                    if (!fill(channel, buffer.clear().limit(Math.min(left, BUFFER_BYTES)))) {
                        return;
                    }
                }
                channel.write(ByteBuffer.allocate(1));
            }
        }
    }

    private static boolean fill(SocketChannel channel, ByteBuffer buffer) throws IOException {
        while (buffer.hasRemaining()) {
            if (channel.read(buffer) < 0) {
                return false;
            }
        }
        return true;
    }

    /** A blocking channel has no timeouts, so it is closed under the thread that waits. */
    private static void prepare(SocketChannel channel) throws IOException {
        channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
        CompletableFuture.delayedExecutor(MOST_SECONDS, TimeUnit.SECONDS).execute(() -> TcpMesh.close(channel));
    }
}
