package shoal.verticles.mesh;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.SocketChannel;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;

/**
 * Messages both ways on one TCP connection that never blocks. A message travels as sealed records, each after a 32-bit length whose sign
 * marks the last one. The buffers only grow, so a token allocates none.
 */
final class Link {
    /** A long message is encrypted, sent and decrypted in records of this size, so these three overlap. */
    static final int RECORD_BYTES = 64 << 10;

    private static final int OVERHEAD = Integer.BYTES + Sealing.TAG_BYTES;
    private static final int MAX_MESSAGE_BYTES = 1 << 29;

    /** The JDK copies all that it is handed, however little the socket takes. */
    private static final int MOST_WRITTEN = 4 * RECORD_BYTES;

    final SocketChannel channel;
    private final Sealing sealing;
    private final Sealing opening;
    private final ByteBuffer in = ByteBuffer.allocate(4 * (RECORD_BYTES + OVERHEAD));
    private ByteBuffer out = ByteBuffer.allocate(2 * (RECORD_BYTES + OVERHEAD));
    private byte[] message = new byte[RECORD_BYTES];
    private int messageBytes;

    /** Where the first byte lies that is not yet decrypted, and not yet written. */
    private int opened;

    private int written;
    private long receivedBytes;

    Link(SocketChannel channel, Hash256 key, int own, int other) {
        this.channel = channel;
        sealing = new Sealing(key, own, other);
        opening = new Sealing(key, other, own);
    }

    void send(ByteBuffer plain) throws IOException {
        int from = plain.arrayOffset() + plain.position();
        int left = plain.remaining();
        do {
            int bytes = Math.min(left, RECORD_BYTES);
            left -= bytes;
            makeRoom(bytes + OVERHEAD);
            out.putInt(left == 0 ? ~bytes : bytes);
            sealing.seal(plain.array(), from, bytes, left == 0, out.array(), out.position());
            out.position(out.position() + bytes + Sealing.TAG_BYTES);
            from += bytes;
            flush();
        } while (left > 0);
    }

    private void makeRoom(int bytes) throws IOException {
        if (out.remaining() >= bytes) {
            return;
        }
        int queued = out.position() - written;
        if (queued > MAX_MESSAGE_BYTES) {
            throw new IOException("it takes nothing that is sent");
        }
        ByteBuffer next = 2L * (queued + bytes) > out.capacity() ? ByteBuffer.allocate(2 * (queued + bytes)) : out;
        System.arraycopy(out.array(), written, next.array(), 0, queued);
        out = next.position(queued);
        written = 0;
    }

    /** Writes what the socket takes now, and tells whether nothing is left. */
    boolean flush() throws IOException {
        while (written < out.position()) {
            int offered = Math.min(MOST_WRITTEN, out.position() - written);
            int taken = channel.write(ByteBuffer.wrap(out.array(), written, offered));
            written += taken;
            if (taken < offered) {
                return false;
            }
        }
        out.clear();
        written = 0;
        return true;
    }

    long receivedBytes() {
        return receivedBytes;
    }

    /** Reads what has come. Returns a message once it is whole, valid until the next call. */
    @Nullable ByteBuffer poll() throws IOException {
        while (true) {
            while (in.position() - opened >= Integer.BYTES) {
                int head = in.getInt(opened);
                int bytes = head < 0 ? ~head : head;
                if (bytes > RECORD_BYTES || messageBytes > MAX_MESSAGE_BYTES) {
                    throw new IOException("it sent more than a message may have");
                }
                if (in.position() - opened < bytes + OVERHEAD) {
                    break;
                }
                open(bytes, head < 0);
                if (head < 0) {
                    var whole = ByteBuffer.wrap(message, 0, messageBytes).order(ByteOrder.LITTLE_ENDIAN);
                    messageBytes = 0;
                    return whole;
                }
            }
            if (!read()) {
                return null;
            }
        }
    }

    private void open(int bytes, boolean last) {
        if (message.length < messageBytes + bytes) {
            message = Arrays.copyOf(message, message.length + Math.max(RECORD_BYTES, message.length / 2));
        }
        opening.open(in.array(), opened + Integer.BYTES, bytes, last, message, messageBytes);
        messageBytes += bytes;
        opened += bytes + OVERHEAD;
    }

    private boolean read() throws IOException {
        if (opened > 0) {
            in.flip().position(opened).compact();
            opened = 0;
        }
        int bytes = channel.read(in);
        if (bytes < 0) {
            throw new EOFException("its connection has ended");
        }
        receivedBytes += bytes;
        return bytes > 0;
    }
}
