package shoal.verticles.store;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.SharedTensor;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.core.swarm.Bitfield;

/**
 * Builds pieces of a model from an earlier version of it that is on disk. A changed header shifts all tensors, so that no piece is where
 * it was: each piece is assembled from the tensors that it covers, and the store keeps it if its hash is right. All
 * methods block.
 */
final class PieceReuse {
    private static final Logger LOG = LoggerFactory.getLogger(PieceReuse.class);
    private static final int BATCH_BYTES = 1 << 20;

    private final Path path;
    private final FileChannel channel;
    private final NavigableMap<Long, SharedTensor> byEnd = new TreeMap<>();

    private PieceReuse(Path path, FileChannel channel, Gguf newer) throws IOException {
        this.path = path;
        this.channel = channel;
        SharedTensor.between(header(channel), newer).forEach(tensor -> byEnd.put(tensor.end(), tensor));
    }

    /** @param wanted a partial file whose header is verified */
    static void copy(Path earlier, ModelFileStore store, StoredFile wanted, Bitfield missing) {
        try (FileChannel older = FileChannel.open(earlier);
                FileChannel newer = FileChannel.open(wanted.path())) {
            new PieceReuse(earlier, older, header(newer)).copy(store, wanted.metainfo(), missing);
        } catch (IOException | MalformedException unusable) {
            // The pieces are downloaded instead, and the download reports a disk that cannot be written.
            LOG.debug("no pieces are taken from {}: {}", earlier, unusable.getMessage());
        }
    }

    private static Gguf header(FileChannel file) throws IOException {
        try (Arena arena = Arena.ofConfined()) {
            return GgufReader.read(file.map(FileChannel.MapMode.READ_ONLY, 0, file.size(), arena));
        }
    }

    private void copy(ModelFileStore store, Metainfo wanted, Bitfield missing) throws IOException {
        Pieces shape = wanted.pieces();
        var pieces = new int[Math.max(1, BATCH_BYTES / shape.pieceLength())];
        MemorySegment buffer = Arena.ofAuto().allocate((long) pieces.length * shape.pieceLength());
        for (int next = missing.nextSet(0); next >= 0; ) {
            var data = new ArrayList<ByteBuffer>();
            for (; next >= 0 && data.size() < pieces.length; next = missing.nextSet(next + 1)) {
                MemorySegment piece = buffer.asSlice((long) data.size() * shape.pieceLength(), shape.sizeOf(next));
                if (assemble(shape.offsetOf(next), piece)) {
                    pieces[data.size()] = next;
                    data.add(piece.asByteBuffer());
                }
            }
            if (!data.isEmpty()
                    && store.pieces()
                            .write(wanted.piecesRoot(), Arrays.copyOf(pieces, data.size()), data)
                            .isEmpty()
                    && next >= 0) {
                // The tensor has other values, as in a fine-tune, so its rest is not worth reading.
                long end = Objects.requireNonNull(byEnd.higherKey(shape.offsetOf(pieces[0])));
                next = missing.nextSet(Math.max(next, (int) (end / shape.pieceLength())));
            }
        }
    }

    /** Returns false if no shared tensor touches the piece. Padding between tensors is zero. */
    private boolean assemble(long offset, MemorySegment piece) throws IOException {
        long end = offset + piece.byteSize();
        boolean touched = false;
        for (SharedTensor tensor : byEnd.tailMap(offset, false).values()) {
            if (tensor.to() >= end) {
                break;
            }
            if (!touched) {
                piece.fill((byte) 0);
            }
            touched = true;
            long first = Math.max(offset, tensor.to());
            MemorySegment part = piece.asSlice(first - offset, Math.min(end, tensor.end()) - first);
            StoreFileMover.readFully(channel, part.asByteBuffer(), tensor.from() + first - tensor.to(), path);
        }
        return touched;
    }
}
