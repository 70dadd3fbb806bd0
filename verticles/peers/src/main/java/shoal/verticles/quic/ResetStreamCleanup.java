package shoal.verticles.quic;

import io.netty.handler.codec.quic.QuicChannel;
import io.netty.handler.codec.quic.QuicStreamChannel;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;

/** Drops a reset stream from its connection's table. Netty does that only when the peer's FIN comes, and after a reset none comes. */
final class ResetStreamCleanup {
    /** Until the peer has heard of the reset, Netty would take what it sends for a new stream. */
    private static final long LINGER_SECONDS = 10;

    private ResetStreamCleanup() {}

    static void forget(QuicStreamChannel stream) {
        QuicChannel connection = stream.parent();
        long id = stream.streamId();
        if (connection.isActive() && !connection.eventLoop().isShuttingDown()) {
            Callable<?> drop = () -> QuicheConnection.call(connection, "streamClosed", id);
            connection.eventLoop().schedule(drop, LINGER_SECONDS, TimeUnit.SECONDS);
        }
    }
}
