package shoal.verticles.torrent.tcp;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.AdaptiveRecvByteBufAllocator;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.internal.net.NetSocketInternal;
import io.vertx.core.net.NetSocket;
import io.vertx.core.net.SocketAddress;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.verticles.torrent.spi.ByteStream;

/** A TCP connection. It works on Netty's own buffers, because Vert.x's would copy each byte to the heap and back. */
final class TcpStream implements ByteStream {
    private static final int MAX_READ_BYTES = 512 * 1024;

    private final NetSocketInternal socket;
    private final @Nullable Endpoint remote;
    private final Promise<String> ended = Promise.promise();

    TcpStream(NetSocket connected) {
        socket = (NetSocketInternal) connected;
        SocketAddress address = socket.remoteAddress();
        remote = address == null || address.hostAddress() == null
                ? null
                : new Endpoint(address.hostAddress(), address.port());
        socket.channelHandlerContext()
                .channel()
                .config()
                .setRecvByteBufAllocator(new AdaptiveRecvByteBufAllocator(1024, 4096, MAX_READ_BYTES));
        socket.pause();
        socket.exceptionHandler(failure ->
                close(failure instanceof IOException ? "closed the connection" : String.valueOf(failure.getMessage())));
        socket.closeHandler(_ -> ended.tryComplete("closed the connection"));
    }

    @Override
    public Transport transport() {
        return Transport.TCP;
    }

    @Override
    public @Nullable Endpoint remote() {
        return remote;
    }

    @Override
    public void onBytes(Consumer<ByteBuffer> handler) {
        socket.messageHandler(message -> {
            ByteBuf bytes = (ByteBuf) message;
            try {
                handler.accept(bytes.nioBuffer());
            } finally {
                bytes.release();
            }
        });
        socket.resume();
    }

    @Override
    public void onClose(Consumer<String> handler) {
        ended.future().onSuccess(handler::accept);
    }

    @Override
    public Future<Void> write(ByteBuffer bytes) {
        return ended.future().isComplete()
                ? Future.failedFuture("the connection is closed")
                : socket.writeMessage(Unpooled.wrappedBuffer(bytes));
    }

    @Override
    public void close(String reason) {
        if (ended.tryComplete(reason)) {
            socket.channelHandlerContext().close(); // NetSocket.close would wait for a peer that does not read.
        }
    }
}
