package shoal.verticles.torrent.spi;

import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;

/** A reliable, ordered stream of bytes to a torrent client or a tab. The peer wire runs over it, from the handshake on. */
public interface ByteStream {
    enum Transport {
        TCP,
        UTP,
        WEBRTC
    }

    Transport transport();

    /** The peer's numeric address; null where the transport hides it. */
    @Nullable Endpoint remote();

    /** Takes bytes as they come. They are held back until this is called, and a buffer is valid until the handler returns. */
    void onBytes(Consumer<ByteBuffer> handler);

    /** The handler gets the reason once, whichever side ended the stream, and also if it has already ended. */
    void onClose(Consumer<String> handler);

    /** Queues bytes, which must stay as they are until the future completes. It completes when the transport has taken them. */
    Future<Void> write(ByteBuffer bytes);

    /** Ends the stream at once, and fails what is queued. */
    void close(String reason);
}
