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

    /** Tells of each piece that is verified from now on, until the result is run. */
    Runnable onVerified(IntConsumer listener);

    /**
     * Waits for the taker's turn under the upload limits, reads verified bytes, and hands them to send. They are valid until its
     * future completes.
     *
     * @param taker any name for the peer; all takers get equal shares
     * @param size at most 4 MiB
     */
    Future<Void> upload(String taker, long offset, int size, Function<ByteBuffer, Future<Void>> send);

    /** The taker is gone, so its waiting uploads fail. */
    void left(String taker);
}
