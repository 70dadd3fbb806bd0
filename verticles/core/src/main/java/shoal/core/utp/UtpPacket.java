package shoal.core.utp;

import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * One uTP datagram. Ids and sequence numbers have 16 bits, and times are microseconds in 32 bits; all of them wrap.
 *
 * @param delayMicros how long the last packet to the sender took, plus the unknown offset between the clocks; 0 if none has come
 * @param window bytes that the sender can still take
 * @param selective bit i, the lowest of a byte first, acknowledges {@code ack + 2 + i}; empty for none
 */
public record UtpPacket(
        Type type,
        int connectionId,
        int sentMicros,
        int delayMicros,
        long window,
        int sequence,
        int ack,
        ByteBuffer selective,
        ByteBuffer payload) {
    public static final int HEADER_BYTES = 20;

    static final ByteBuffer EMPTY = ByteBuffer.allocate(0);

    private static final int VERSION = 1;
    private static final int SELECTIVE_ACK = 1;
    private static final Type[] TYPES = Type.values();

    /** In the order of their numbers. */
    public enum Type {
        DATA,
        FIN,
        STATE,
        RESET,
        SYN
    }

    public UtpPacket {
        connectionId &= 0xffff;
        sequence &= 0xffff;
        ack &= 0xffff;
    }

    /** Null if the datagram is no uTP, which is usual on a shared socket. The buffers are slices of it. */
    public static @Nullable UtpPacket parse(ByteBuffer datagram) {
        ByteBuffer in = datagram.slice();
        if (in.limit() < HEADER_BYTES || (in.get(0) & 0x0f) != VERSION || (in.get(0) & 0xff) >> 4 >= TYPES.length) {
            return null;
        }
        ByteBuffer selective = EMPTY;
        int at = HEADER_BYTES;
        for (int extension = in.get(1); extension != 0; ) {
            if (at + 2 > in.limit() || at + 2 + (in.get(at + 1) & 0xff) > in.limit()) {
                return null;
            }
            int length = in.get(at + 1) & 0xff;
            if (extension == SELECTIVE_ACK) {
                selective = in.slice(at + 2, length);
            }
            extension = in.get(at);
            at += 2 + length;
        }
        return new UtpPacket(
                TYPES[in.get(0) >> 4],
                in.getShort(2),
                in.getInt(4),
                in.getInt(8),
                Integer.toUnsignedLong(in.getInt(12)),
                in.getShort(16),
                in.getShort(18),
                selective,
                in.slice(at, in.limit() - at));
    }

    /** The answer to this packet when its connection is unknown or refused. */
    public UtpPacket reset() {
        return new UtpPacket(Type.RESET, connectionId, 0, 0, 0, 0, sequence, EMPTY, EMPTY);
    }

    /** Appends the datagram, and returns out. */
    public ByteBuffer writeTo(ByteBuffer out) {
        out.put((byte) (type.ordinal() << 4 | VERSION))
                .put((byte) (selective.hasRemaining() ? SELECTIVE_ACK : 0))
                .putShort((short) connectionId)
                .putInt(sentMicros)
                .putInt(delayMicros)
                .putInt((int) window)
                .putShort((short) sequence)
                .putShort((short) ack);
        if (selective.hasRemaining()) {
            out.put((byte) 0).put((byte) selective.remaining()).put(selective.duplicate());
        }
        return out.put(payload.duplicate());
    }
}
