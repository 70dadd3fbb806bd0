package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import shoal.core.relay.Mark;

/**
 * The datagrams that share the socket with QUIC; docs/internals/PROTOCOL.md has their layout. Their first byte lacks the bit 0x40, which every
 * QUIC packet has. The buffers that these methods read begin at index 0.
 */
final class NatDatagramCodec {
    /** A link's bytes, straight to the process with the mark. */
    static final byte DIRECT = 1;

    /** A link's bytes, to a relay, for the process with the mark. */
    static final byte SEND = 2;

    /** A link's bytes, from a relay, of the process with the mark. */
    static final byte DELIVER = 3;

    /** The relay knows no peer with the mark. */
    static final byte UNKNOWN = 4;

    static final byte BIND = 5;
    static final byte BOUND = 6;

    /** The nonce of a {@code RELAY_CHECK}, in the ticket's place. */
    static final byte CHECK = 7;

    /** Type, ticket, mark and link. No datagram of ours is shorter. */
    static final int HEAD_BYTES = 27;

    /** Type, ticket, counter and cookie. */
    static final int BIND_SEALED_BYTES = 25;

    /** The same, then flags, an IPv6 or IPv4-mapped address, and a port. */
    static final int BOUND_SEALED_BYTES = 44;

    /** A BIND is padded to the size of its answer, so that a relay amplifies nothing. */
    static final int BIND_BYTES = BOUND_SEALED_BYTES + DatagramMac.SIZE_BYTES;

    static final int IS_BOUND = 1;
    static final int IS_SPENT = 2;

    private NatDatagramCodec() {}

    static boolean isQuic(ByteBuf bytes) {
        return (bytes.getByte(bytes.readerIndex()) & 0xc0) != 0;
    }

    /** A new buffer with the head, and room for the payload. */
    static ByteBuf begin(byte type, long ticket, Mark mark, long link, int payloadBytes) {
        return head(allocate(HEAD_BYTES + payloadBytes), type, ticket, mark, link);
    }

    static ByteBuf head(ByteBuf into, byte type, long ticket, Mark mark, long link) {
        return into.writeByte(type)
                .writeLong(ticket)
                .writeLong(mark.high())
                .writeShort(mark.low())
                .writeLong(link);
    }

    static ByteBuf check(long nonce) {
        return begin(CHECK, nonce, new Mark(0, (short) 0), 0, 0);
    }

    static ByteBuf allocate(int bytes) {
        return ByteBufAllocator.DEFAULT.directBuffer(bytes);
    }

    static ByteBuf readdress(ByteBuf bytes, byte type, long ticket, Mark mark) {
        return bytes.setByte(0, type).setLong(1, ticket).setLong(9, mark.high()).setShort(17, mark.low());
    }

    static long ticket(ByteBuf bytes) {
        return bytes.getLong(1);
    }

    static Mark mark(ByteBuf bytes) {
        return new Mark(bytes.getLong(9), bytes.getShort(17));
    }

    static long link(ByteBuf bytes) {
        return bytes.getLong(19);
    }

    static long counter(ByteBuf bind) {
        return bind.getLong(9);
    }

    static long cookie(ByteBuf bind) {
        return bind.getLong(17);
    }

    static ByteBuf payload(ByteBuf bytes) {
        return bytes.slice(HEAD_BYTES, bytes.writerIndex() - HEAD_BYTES);
    }
}
