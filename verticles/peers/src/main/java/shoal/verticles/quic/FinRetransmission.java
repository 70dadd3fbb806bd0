package shoal.verticles.quic;

import io.netty.handler.codec.quic.QuicChannel;
import java.util.concurrent.TimeUnit;

/**
 * Sends a stream's FIN again. quiche forgets a FIN that is lost together with earlier bytes, if the stream's last bytes have arrived, and the
 * peer then waits for the end for good. This class can go once Netty has quiche's commit 1128f945, which 4.2.22 lacks.
 */
final class FinRetransmission {
    /** By then most streams have ended on both sides, and need nothing. */
    private static final long FIRST_MILLIS = 500;

    /** The waits double, and so together outlast a connection's idle timeout. */
    private static final long LAST_MILLIS = 8000;

    private FinRetransmission() {}

    /** Call it once the stream's FIN has been written. Netty may close the stream's own channel before that FIN has arrived. */
    static void start(QuicChannel connection, long streamId) {
        schedule(connection, streamId, FIRST_MILLIS);
    }

    private static void schedule(QuicChannel connection, long streamId, long millis) {
        if (millis <= LAST_MILLIS && !connection.eventLoop().isShuttingDown()) {
            connection.eventLoop().schedule(() -> repeat(connection, streamId, millis), millis, TimeUnit.MILLISECONDS);
        }
    }

    /** quiche drops a stream when both ends are acknowledged, and then tells no capacity for it. */
    private static boolean repeat(QuicChannel connection, long streamId, long millis)
            throws ReflectiveOperationException {
        boolean isKnown =
                connection.isActive() && (long) QuicheConnection.call(connection, "streamCapacity", streamId) >= 0;
        if (isKnown) {
            QuicheConnection.call(connection, "streamSendFin", streamId);
            schedule(connection, streamId, 2 * millis);
        }
        return isKnown;
    }
}
