package shoal.verticles.torrent;

import io.vertx.core.Future;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.PieceFrame;
import shoal.core.bittorrent.FileSpan;
import shoal.core.bittorrent.HashLayers;
import shoal.verticles.peer.PooledBuffer;
import shoal.verticles.torrent.spi.SharedFile;

/** One file of the store, complete or partial, with the listeners for its new pieces. */
final class HeldFile implements SharedFile {
    private final HeldFiles files;
    private final Metainfo metainfo;
    private final BitSet verified = new BitSet();
    private final List<IntConsumer> listeners = new CopyOnWriteArrayList<>();
    private long missingBytes;
    private @Nullable Future<HashLayers> layers;

    HeldFile(HeldFiles files, Metainfo metainfo) {
        this.files = files;
        this.metainfo = metainfo;
        missingBytes = metainfo.length();
    }

    @Override
    public Metainfo metainfo() {
        return metainfo;
    }

    @Override
    public BitSet verified() {
        return (BitSet) verified.clone();
    }

    /** The torrent's pieces that a stored one completes. */
    IntStream piecesAround(int storedPiece, FileSpan span) {
        return span.torrentPiecesAround(storedPiece, verified);
    }

    boolean holds(int torrentPiece, FileSpan span) {
        return span.holds(torrentPiece, verified);
    }

    long missingBytes() {
        return missingBytes;
    }

    void add(BitSet pieces) {
        pieces.stream().forEach(this::add);
    }

    void add(int piece) {
        if (piece < metainfo.pieces().count() && !verified.get(piece)) {
            verified.set(piece);
            missingBytes -= metainfo.pieces().sizeOf(piece);
            listeners.forEach(listener -> listener.accept(piece));
        }
    }

    @Override
    public Runnable onVerified(IntConsumer listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }

    /** The tree above the pieces, which is computed when a peer first asks for it. The file must have several pieces. */
    Future<HashLayers> layers() {
        if (layers == null) {
            layers = files.vertx.executeBlocking(() -> new HashLayers(metainfo.pieces(), metainfo.pieceLayer()), false);
        }
        return layers;
    }

    @Override
    public Future<Void> upload(String taker, long offset, int size, Function<ByteBuffer, Future<Void>> send) {
        if (offset < 0 || size < 1 || size > PieceFrame.PieceData.MAX_DATA_BYTES || offset > metainfo.length() - size) {
            return Future.failedFuture(size + " bytes at " + offset + " are not in " + metainfo.name());
        }
        return files.upload(
                taker,
                size,
                () -> {
                    PooledBuffer lease = PooledBuffer.of(size);
                    try {
                        read(offset, lease.bytes());
                        return lease.retain();
                    } finally {
                        lease.release();
                    }
                },
                send);
    }

    @Override
    public void left(String taker) {
        files.left(taker);
    }

    /** Fills the target from any offset on; beyond the file's end lies padding, which is zeros. It runs on a worker. */
    void read(long offset, ByteBuffer target) throws IOException {
        int size = Math.clamp(metainfo.length() - offset, 0, target.remaining());
        target.put(size, new byte[target.remaining() - size]);
        if (size == 0) {
            return;
        }
        long firstBlock = offset / Pieces.BLOCK_SIZE;
        int skipped = (int) (offset % Pieces.BLOCK_SIZE);
        int blockCount = Math.ceilDiv(skipped + size, Pieces.BLOCK_SIZE);
        int whole = (int) metainfo.pieces().sizeOfBlocks(firstBlock, blockCount);
        ByteBuffer blocks = whole == size ? target.slice(0, size) : ByteBuffer.allocate(whole);
        files.store.pieces().read(metainfo.piecesRoot(), firstBlock, blockCount, blocks);
        if (whole != size) {
            target.put(0, blocks, skipped, size);
        }
    }
}
