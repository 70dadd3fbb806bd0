package shoal.verticles.torrent.tcp;

import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.vertx.core.http.HttpConnection;
import io.vertx.core.http.WebSocketBase;
import io.vertx.core.internal.http.WebSocketInternal;
import io.vertx.core.net.impl.ConnectionBase;

/**
 * Ends a connection whose other end keeps sending and does not read. Vert.x answers a WebSocket's pings without bound, and
 * its own close waits behind those answers.
 */
public final class Hangup extends ChannelInboundHandlerAdapter {
    private static final int MAX_BYTES_WHILE_BLOCKED = 256 << 10;

    private long bytesWhileBlocked;

    private Hangup() {}

    /** @param onClose runs also if the connection has become a WebSocket, when Vert.x no longer calls its close handler */
    public static void watch(HttpConnection connection, Runnable onClose) {
        Channel channel = ((ConnectionBase) connection).channel();
        channel.pipeline().addFirst(new Hangup());
        channel.closeFuture().addListener(_ -> onClose.run());
    }

    /** Drops what the other end has not read. */
    public static void now(HttpConnection connection) {
        ((ConnectionBase) connection).channel().pipeline().firstContext().close();
    }

    public static void watch(WebSocketBase socket) {
        ((WebSocketInternal) socket).channelHandlerContext().pipeline().addFirst(new Hangup());
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        bytesWhileBlocked =
                context.channel().isWritable() ? 0 : bytesWhileBlocked + ((ByteBuf) message).readableBytes();
        if (bytesWhileBlocked > MAX_BYTES_WHILE_BLOCKED) {
            ((ByteBuf) message).release();
            context.close();
        } else {
            context.fireChannelRead(message);
        }
    }
}
