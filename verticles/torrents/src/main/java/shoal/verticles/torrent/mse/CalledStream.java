package shoal.verticles.torrent.mse;

import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.function.Consumer;
import java.util.function.Supplier;
import javax.crypto.Cipher;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;
import shoal.verticles.torrent.spi.ByteStream;

/**
 * A stream that a client has opened, with the plain handshake or the encrypted one. Turning the latter away is not enough: after that
 * has happened on uTP, Transmission 3 leaves the peer alone for minutes. Nothing may be written before the first bytes are read.
 */
public final class CalledStream implements ByteStream {
    private final ByteStream below;
    private @Nullable MseHandshake handshake;
    private @Nullable Cipher in;
    private @Nullable Cipher out;

    /** @param torrents the info-hashes that a caller may mean */
    public CalledStream(ByteStream below, Supplier<? extends Collection<Hash160>> torrents) {
        this.below = below;
        handshake = new MseHandshake(torrents, below::write);
    }

    @Override
    public void onBytes(Consumer<ByteBuffer> handler) {
        below.onBytes(bytes -> {
            if (handshake == null) {
                handler.accept(in == null ? bytes : MseHandshake.apply(in, bytes));
            } else if (greet(handshake, bytes) instanceof MseHandshake.Outcome outcome) {
                handshake = null;
                in = outcome.in();
                out = outcome.out();
                handler.accept(outcome.received());
            }
        });
    }

    private MseHandshake.@Nullable Outcome greet(MseHandshake running, ByteBuffer bytes) {
        try {
            return running.take(bytes);
        } catch (MalformedException wrong) {
            close(String.valueOf(wrong.getMessage()));
            return null;
        }
    }

    @Override
    public Future<Void> write(ByteBuffer bytes) {
        return below.write(out == null ? bytes : MseHandshake.apply(out, bytes));
    }

    @Override
    public Transport transport() {
        return below.transport();
    }

    @Override
    public @Nullable Endpoint remote() {
        return below.remote();
    }

    @Override
    public void onClose(Consumer<String> handler) {
        below.onClose(handler);
    }

    @Override
    public void close(String reason) {
        below.close(reason);
    }
}
