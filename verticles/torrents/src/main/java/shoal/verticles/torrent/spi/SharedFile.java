package shoal.verticles.torrent.spi;

import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.function.Function;
import java.util.function.IntConsumer;
import shoal.codec.metainfo.Metainfo;

/** A file of the store, whole or partial, for a protocol that hands it out in its own way. */
public interface SharedFile {
    Metainfo metainfo();

    /** A copy of the verified pieces. */
    BitSet verified();

    /** Reports each piece that is verified from now on, until the returned action is run. */
    Runnable onVerified(IntConsumer listener);

    /**
     * Waits for the peer's turn under the upload limits, reads verified bytes, and hands them to send. They are valid
     * until its future completes.
     *
     * @param taker any name for the peer; all peers get equal shares
     * @param size at most 4 MiB
     */
    Future<Void> upload(String taker, long offset, int size, Function<ByteBuffer, Future<Void>> send);

    /** Reports that the peer is gone, so its waiting uploads fail. */
    void left(String taker);
}
