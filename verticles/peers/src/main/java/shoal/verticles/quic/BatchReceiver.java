package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.socket.DatagramPacket;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * Stands before a QUIC codec, and gives it only the first and the last packet of a run that has come together for one connection. Those
 * between go straight to quiche, so Netty reads the streams and acknowledges once for all of them.
 */
final class BatchReceiver extends ChannelInboundHandlerAdapter {
    /** Shorter packets end a message or acknowledge, and are not worth the lookup. */
    private static final int BULK_BYTES = 1_000;

    /** The streams' bytes are still in the processor's cache when Netty reads them. */
    private static final int MOST_UNREAD_BYTES = 128 * 1024;

    private final ChannelHandler codec;
    private final int idBytes;

    /** The run's sender, and the beginning of its connection id; null between runs. */
    private @Nullable InetSocketAddress sender;

    private long idHigh;
    private long idLow;
    private @Nullable QuicheConnection connection;
    private int unreadBytes;

    /** It may be the last of its run. */
    private @Nullable DatagramPacket held;

    /** @param idBytes the length of the codec's connection ids, at least 16 */
    BatchReceiver(ChannelHandler codec, int idBytes) {
        this.codec = codec;
        this.idBytes = idBytes;
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        var packet = (DatagramPacket) message;
        ByteBuf bytes = packet.content();
        int id = bytes.readerIndex() + 1;
        boolean isBulk = bytes.readableBytes() >= BULK_BYTES && bytes.getByte(id - 1) >= 0 && bytes.isDirect();
        if (isBulk
                && unreadBytes < MOST_UNREAD_BYTES
                && bytes.getLong(id) == idHigh
                && bytes.getLong(id + Long.BYTES) == idLow
                && packet.sender().equals(sender)
                && isEstablished(bytes, id)) {
            takeHeld();
            held = packet;
            return;
        }
        endRun(context);
        if (isBulk) {
            sender = packet.sender();
            idHigh = bytes.getLong(id);
            idLow = bytes.getLong(id + Long.BYTES);
        }
        context.fireChannelRead(packet);
    }

    private boolean isEstablished(ByteBuf packet, int id) {
        if (connection == null) {
            var key = new byte[idBytes];
            packet.getBytes(id, key);
            connection = QuicheConnection.of(codec, ByteBuffer.wrap(key));
        }
        return connection != null && !connection.isFreed();
    }

    private void takeHeld() {
        if (held instanceof DatagramPacket packet && connection != null) {
            held = null;
            unreadBytes += packet.content().readableBytes();
            try {
                connection.receive(packet.content());
            } finally {
                packet.release();
            }
        }
    }

    private void endRun(ChannelHandlerContext context) {
        DatagramPacket last = held;
        held = null;
        sender = null;
        connection = null;
        unreadBytes = 0;
        if (last != null) {
            context.fireChannelRead(last);
        }
    }

    @Override
    public void channelReadComplete(ChannelHandlerContext context) {
        endRun(context);
        context.fireChannelReadComplete();
    }

    @Override
    public void handlerRemoved(ChannelHandlerContext context) {
        if (held != null) {
            held.release();
            held = null;
        }
    }
}
