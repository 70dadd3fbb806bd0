package shoal.verticles.torrent.tcp;

import io.netty.channel.ConnectTimeoutException;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.net.NetClient;
import io.vertx.core.net.NetClientOptions;
import io.vertx.core.net.NetServer;
import java.io.IOException;
import java.net.ConnectException;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.verticles.torrent.spi.ByteStream;
import shoal.verticles.torrent.spi.Dialer;

/** Dials and takes TCP connections, on the context that made it. */
public final class TcpTransport implements Dialer {
    private static final int CONNECT_MILLIS = 5_000;

    private final Vertx vertx;
    private final NetClient client;
    private @Nullable NetServer server;

    public TcpTransport(Vertx vertx) {
        this.vertx = vertx;
        client = vertx.createNetClient(new NetClientOptions().setConnectTimeout(CONNECT_MILLIS));
    }

    /** Completes with the bound port. */
    public Future<Integer> listen(Endpoint bind, Consumer<ByteStream> incoming) {
        server = vertx.createNetServer().connectHandler(socket -> incoming.accept(new TcpStream(socket)));
        return server.listen(bind.port(), bind.host())
                .map(NetServer::actualPort)
                .recover(failure -> Future.failedFuture(new IOException(
                        "TCP port " + bind.port() + " of " + bind.host() + " cannot be used for torrent clients: "
                                + failure.getMessage() + ". Choose another with torrent.port or --torrent-port.",
                        failure)));
    }

    @Override
    public Future<ByteStream> dial(Endpoint peer) {
        return client.connect(peer.port(), peer.host())
                .<ByteStream>map(TcpStream::new)
                .recover(failure -> Future.failedFuture(reason(failure)));
    }

    private static String reason(Throwable failure) {
        return switch (failure) {
            case ConnectTimeoutException _ -> "does not answer by TCP";
            case ConnectException _ -> "takes no TCP connection";
            default -> String.valueOf(failure.getMessage());
        };
    }

    public Future<?> close() {
        return Future.join(client.close(), server == null ? Future.succeededFuture() : server.close());
    }
}
