package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.socket.DatagramPacket;
import io.netty.handler.codec.quic.QuicConnectionIdGenerator;
import java.nio.ByteBuffer;

/**
 * Lets the accepting and the dialling codec share one socket, by giving each packet to the right one. It goes by the destination
 * connection id, since two peers that dial each other use the same two addresses. The accepting codec's ids begin with a fixed tag, and
 * the dialling codec's ids have a length that no first packet of Netty's has.
 */
final class PacketDemultiplexer extends ChannelInboundHandlerAdapter {
    static final int DIALLED_ID_BYTES = 17;

    private static final int LONGEST_ID_BYTES = 20;
    private static final int LONG_HEADER_ID_LENGTH_AT = 5;

    private final long tag;
    private final ChannelHandler accepting;
    private final UnauthenticatedConnections strangers;

    /** The ids of accepted connections. */
    record Ids(long tag) implements QuicConnectionIdGenerator {
        @Override
        public ByteBuffer newId(int length) {
            var id = new byte[length];
            DatagramMac.RANDOM.nextBytes(id);
            return ByteBuffer.wrap(id).putLong(0, tag);
        }

        @Override
        public ByteBuffer newId(ByteBuffer input, int length) {
            return newId(length);
        }

        @Override
        public int maxConnectionIdLength() {
            return LONGEST_ID_BYTES;
        }

        @Override
        public boolean isIdempotent() {
            return false;
        }
    }

    /** @param accepting stands behind this handler, and the dialling codec behind that */
    PacketDemultiplexer(Ids ids, ChannelHandler accepting, UnauthenticatedConnections strangers) {
        this.strangers = strangers;
        this.tag = ids.tag();
        this.accepting = accepting;
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        ByteBuf bytes = ((DatagramPacket) message).content();
        int at = bytes.readerIndex();
        boolean dialled = bytes.readableBytes() > DIALLED_ID_BYTES
                && (bytes.getByte(at) < 0
                        ? bytes.getByte(at + LONG_HEADER_ID_LENGTH_AT) == DIALLED_ID_BYTES
                        : bytes.getLong(at + 1) != tag);
        if (!dialled) {
            strangers.receiving(bytes.readableBytes());
        }
        (dialled ? context.pipeline().context(accepting) : context).fireChannelRead(message);
    }

    /** The codecs do not pass this event on. */
    @Override
    public void channelReadComplete(ChannelHandlerContext context) {
        context.fireChannelReadComplete();
        ChannelHandlerContext behind = context.pipeline().context(accepting);
        if (behind != null) { // else the socket was closed meanwhile
            behind.fireChannelReadComplete();
        }
    }
}
