package shoal.verticles.torrent;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.verticles.torrent.spi.ByteStream;

/** A peer's stream without a socket. */
public final class MemoryStream implements ByteStream {
    public final Promise<String> closed = Promise.promise();
    final List<ByteBuffer> written = new ArrayList<>();

    /** What each write returns. */
    Future<Void> taken = Future.succeededFuture();

    private final @Nullable Endpoint remote;
    private Consumer<ByteBuffer> reader = _ -> {};

    public MemoryStream(@Nullable Endpoint remote) {
        this.remote = remote;
    }

    public void receive(ByteBuffer bytes) {
        if (!isClosed()) {
            reader.accept(bytes);
        }
    }

    public boolean isClosed() {
        return closed.future().isComplete();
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
        reader = handler;
    }

    @Override
    public void onClose(Consumer<String> handler) {
        closed.future().onSuccess(handler::accept);
    }

    @Override
    public Future<Void> write(ByteBuffer bytes) {
        written.add(bytes);
        return taken;
    }

    @Override
    public void close(String reason) {
        closed.tryComplete(reason);
    }
}
