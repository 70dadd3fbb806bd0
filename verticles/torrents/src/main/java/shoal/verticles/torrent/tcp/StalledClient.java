package shoal.verticles.torrent.tcp;

import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelOption;
import io.netty.channel.ChannelOutboundBuffer;
import io.netty.channel.epoll.EpollChannelOption;
import io.netty.channel.socket.nio.NioChannelOption;
import io.netty.handler.codec.http2.Http2ConnectionHandler;
import io.netty.handler.codec.http2.Http2Exception;
import io.vertx.core.http.HttpConnection;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.core.net.impl.ConnectionBase;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import jdk.net.ExtendedSocketOptions;
import org.jspecify.annotations.Nullable;

/**
 * Closes a connection whose client has vanished, or has stopped reading its answer or sending its body. Such a client would hold that memory, and perhaps
 * a model, for ever. A client that only waits, or is slow, stays.
 */
public final class StalledClient extends ChannelInboundHandlerAdapter {
    /** A phone that has left the network closes nothing. With these, the system finds that out within two minutes. A transport ignores the other's. */
    private static final Map<ChannelOption<Integer>, Integer> PROBES = Map.of(
            EpollChannelOption.TCP_KEEPIDLE,
            60,
            EpollChannelOption.TCP_KEEPINTVL,
            10,
            EpollChannelOption.TCP_KEEPCNT,
            6,
            NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPIDLE),
            60,
            NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPINTERVAL),
            10,
            NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPCOUNT),
            6);

    private @Nullable HttpServerRequest request;

    /** Whether the client has sent anything since the last look. */
    private boolean hasSent;

    private boolean wasAwaited;

    /** The message that the socket had no room for at the last look, and how much of it was written. */
    private @Nullable Object unwritten;

    private long writtenBytes;

    private StalledClient() {}

    /** The connection ends at the second look that finds it in the same place. */
    public static void watch(HttpConnection connection, Duration interval) {
        Channel channel = ((ConnectionBase) connection).channel();
        if (channel.pipeline().get(StalledClient.class) != null) {
            return; // It has changed to HTTP/2.
        }
        PROBES.forEach(channel.config()::setOption);
        channel.config().setOption(ChannelOption.SO_KEEPALIVE, true);
        var watch = new StalledClient();
        channel.pipeline().addFirst(watch);
        var looks = channel.eventLoop()
                .scheduleWithFixedDelay(
                        () -> watch.look(channel), interval.toMillis(), interval.toMillis(), TimeUnit.MILLISECONDS);
        channel.closeFuture().addListener(_ -> looks.cancel(false));
    }

    /** The request's body is awaited from now on. */
    public static void expect(HttpServerRequest request) {
        if (((ConnectionBase) request.connection()).channel().pipeline().get(StalledClient.class)
                instanceof StalledClient watch) {
            watch.request = request;
        }
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        hasSent = true;
        context.fireChannelRead(message);
    }

    @Override
    public void channelReadComplete(ChannelHandlerContext context) {
        context.fireChannelReadComplete();
        forgetIfRead();
    }

    /** An idle connection must not keep its last request's body. In HTTP/2 a request may also be withdrawn half sent. */
    private void forgetIfRead() {
        request = request != null && (request.isEnded() || request.response().closed()) ? null : request;
    }

    private void look(Channel channel) {
        if (!(channel.unsafe().outboundBuffer() instanceof ChannelOutboundBuffer out)) {
            return;
        }
        forgetIfRead();
        boolean isAwaited = request != null || lacksWindow(channel);
        if (isAwaited && wasAwaited && !hasSent
                || unwritten != null && unwritten == out.current() && writtenBytes == out.currentProgress()) {
            channel.pipeline().firstContext().close();
            return;
        }
        wasAwaited = isAwaited;
        hasSent = false;
        unwritten = out.current();
        writtenBytes = out.currentProgress();
    }

    /** In HTTP/2 an unread answer waits for the client's flow control, and not for the socket. */
    private static boolean lacksWindow(Channel channel) {
        try {
            return channel.pipeline().get(Http2ConnectionHandler.class) instanceof Http2ConnectionHandler http2
                    && http2.connection()
                                    .forEachActiveStream(stream ->
                                            !http2.encoder().flowController().hasFlowControlled(stream))
                            != null;
        } catch (Http2Exception impossible) {
            throw new IllegalStateException(impossible);
        }
    }
}
