package shoal.verticles.models;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.LongConsumer;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Pieces;
import shoal.core.models.ModelFiles;
import shoal.core.swarm.Bitfield;
import shoal.verticles.hub.RemoteGgufReader;
import shoal.verticles.store.HashCheckpoint;
import shoal.verticles.web.PermanentFailureException;

/**
 * The one pass that hashes a model which no disk holds whole. It hashes every piece, and keeps this machine's in a spool, since the store takes none
 * before it has the tree. A pass that has ended early goes on from its bookmark. All methods block.
 */
final class StreamingHashPass {
    /** A restart loses one such part of the pass at most, and no more than {@link #MOST_LOST_BYTES}. */
    private static final int BOOKMARKS = 16;

    private static final int MOST_LOST_BYTES = 128 << 20;

    private final RemoteGgufReader remote;
    private final Pieces pieces;
    private final Path spool;
    private final HashCheckpoint bookmark;
    private final byte[] layer;
    private final List<ModelFiles.Share> shares = new ArrayList<>();
    private int next;
    private long spooledBytes;

    interface Store {
        void write(int piece, byte[] bytes) throws IOException;
    }

    /** Takes up an earlier pass over the same origins, if there is one. */
    StreamingHashPass(RemoteGgufReader remote, List<ModelFiles.Origin> origins, Path spool) throws IOException {
        this.remote = remote;
        this.spool = spool;
        pieces = Pieces.of(remote.size());
        layer = new byte[Hash256.SIZE_BYTES * pieces.count()];
        bookmark = new HashCheckpoint(
                spool.resolveSibling(spool.getFileName() + ".bookmark"),
                origins.stream().map(ModelFiles.Origin::sha256).toList().toString());
        var in = new ByteCursor(bookmark.load());
        if (in.remaining() > 0) {
            for (int count = in.readInt("shares"); count > 0; count--) {
                shares.add(new ModelFiles.Share(
                        new NodeId(in.readHash("machine")), new LayerRange(in.readInt("first"), in.readInt("last"))));
            }
            spooledBytes = in.readLong("spooled");
            byte[] hashes = in.readSizedBytes("layer", layer.length);
            System.arraycopy(hashes, 0, layer, 0, hashes.length);
            next = hashes.length / Hash256.SIZE_BYTES;
            remote.resumeHashing(in);
        }
        // The spool of a pass that is whole shrinks as it is stored.
        if (next == 0 || next < pieces.count() && spool.toFile().length() < spooledBytes) {
            discard();
        }
    }

    private void save() throws IOException {
        var out = new ByteWriter().putInt(shares.size());
        shares.forEach(share -> out.putHash(share.machine().hash())
                .putInt(share.layers().first())
                .putInt(share.layers().last()));
        out.putLong(spooledBytes).putSizedBytes(Arrays.copyOf(layer, next * Hash256.SIZE_BYTES));
        remote.saveHashing(out);
        bookmark.save(out.toBytes());
    }

    List<Path> files() {
        return List.of(spool, bookmark.file());
    }

    /** Those that the pass was begun for; empty if it is still to begin. */
    List<ModelFiles.Share> shares() {
        return List.copyOf(shares);
    }

    /** Deletes its files. A {@link #hash} after that begins at zero. */
    void discard() throws IOException {
        bookmark.delete();
        Files.deleteIfExists(spool);
        shares.clear();
        next = 0;
        spooledBytes = 0;
        remote.beginHashing();
    }

    /**
     * @param planned the {@link #shares}, if there are any
     * @param own this machine's pieces by that plan
     * @param progress gets the bytes that are hashed
     */
    MerkleTree.Result hash(List<ModelFiles.Share> planned, Bitfield own, BlockHasher hasher, LongConsumer progress)
            throws IOException {
        shares.clear();
        shares.addAll(planned);
        if (next < pieces.count()) {
            try (var kept = new RandomAccessFile(spool.toFile(), "rw")) {
                kept.setLength(spooledBytes);
                kept.seek(spooledBytes);
                hashRest(kept, own, hasher, progress);
            } catch (PermanentFailureException wrong) {
                discard(); // What is hashed would fail the next pass too.
                throw wrong;
            }
        }
        return pieces.hasLayer()
                ? new MerkleTree.Result(pieces, MerkleTree.rootOfLayer(pieces, layer, hasher), layer)
                : new MerkleTree.Result(pieces, Hash256.of(layer), new byte[0]);
    }

    private void hashRest(RandomAccessFile kept, Bitfield own, BlockHasher hasher, LongConsumer progress)
            throws IOException {
        int stride = Math.max(1, Math.min(pieces.count() / BOOKMARKS, MOST_LOST_BYTES / pieces.pieceLength()));
        while (next < pieces.count()) {
            progress.accept(pieces.offsetOf(next));
            byte[] bytes = remote.read(pieces.offsetOf(next), pieces.sizeOf(next));
            var leaves = new byte[Hash256.SIZE_BYTES * pieces.blockCountOf(next)];
            hasher.hash(ByteBuffer.wrap(bytes), leaves, 0);
            MerkleTree.pieceRoot(pieces, next, leaves).copyTo(layer, next * Hash256.SIZE_BYTES);
            if (own.get(next)) {
                kept.write(bytes);
                spooledBytes += bytes.length;
            }
            if (++next == pieces.count()) {
                remote.requireListedHashes();
            }
            if (next % stride == 0 || next == pieces.count()) {
                kept.getFD().sync();
                save();
            }
        }
    }

    /**
     * Empties the spool from the back, so that it shrinks as the store grows.
     *
     * @param stored what the store has already. What it has lost since an earlier call is downloaded again
     * @param progress gets the bytes that are stored
     */
    void store(Bitfield own, Bitfield stored, Store store, LongConsumer progress) throws IOException {
        var lost = new ArrayList<Integer>();
        try (var kept = new RandomAccessFile(spool.toFile(), "rw")) {
            long start = spooledBytes;
            for (int piece : own.toBitSet().stream().boxed().toList().reversed()) {
                start -= pieces.sizeOf(piece);
                if (start + pieces.sizeOf(piece) <= kept.length()) {
                    var bytes = new byte[pieces.sizeOf(piece)];
                    kept.seek(start);
                    kept.readFully(bytes);
                    store.write(piece, bytes);
                    kept.setLength(start);
                    progress.accept(Math.max(0, spooledBytes - start - (long) lost.size() * pieces.pieceLength()));
                } else if (!stored.get(piece)) {
                    lost.add(piece);
                }
            }
        }
        remote.endHashing();
        for (int left = lost.size(); left > 0; left--) {
            int piece = lost.get(left - 1);
            store.write(piece, remote.read(pieces.offsetOf(piece), pieces.sizeOf(piece)));
            progress.accept(Math.max(0, spooledBytes - (left - 1L) * pieces.pieceLength()));
        }
    }
}
