package shoal.verticles.store;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.swarm.Bitfield;

/** Hashes files and pieces, to identify a file and to find its correct pieces. */
public final class FileHasher {
    private static final int BUFFER_BYTES = 1 << 20; // whole blocks
    /** Each thread takes this much of a large file at a time, rounded to whole pieces. */
    private static final int SHARE_BYTES = 4 << 20;

    private static final long LARGE_BYTES = 64L << 20;
    private static final int MAX_THREADS = 8; // More threads would wait for memory or disk.

    private final BlockHasher hasher;

    public FileHasher(BlockHasher hasher) {
        this.hasher = hasher;
    }

    BlockHasher blocks() {
        return hasher;
    }

    /**
     * Hashes a file in one pass, and names it after its path.
     *
     * @throws IOException if it is empty, or changes meanwhile
     */
    public Metainfo hash(Path file) throws IOException {
        return hash(file, Fingerprint.of(file));
    }

    /**
     * Hashes a file with this fingerprint, and names it after its path.
     *
     * @throws IOException if it changes meanwhile
     */
    Metainfo hash(Path path, Fingerprint before) throws IOException {
        if (before.size() == 0) {
            throw new IOException(path + " is empty; there is nothing to share.");
        }
        Metainfo metainfo;
        try (FileChannel channel = FileChannel.open(path, StandardOpenOption.READ)) {
            Pieces pieces = Pieces.of(before.size());
            metainfo = named(
                    path.getFileName().toString(),
                    before.size() < LARGE_BYTES
                            ? hash(channel, path, pieces)
                            : hashTogether(
                                    channel,
                                    path,
                                    pieces,
                                    SHARE_BYTES,
                                    Math.min(MAX_THREADS, Runtime.getRuntime().availableProcessors())));
        }
        before.requireStill(path);
        return metainfo;
    }

    private MerkleTree.Result hash(FileChannel channel, Path path, Pieces pieces) throws IOException {
        MerkleTree tree = new MerkleTree(pieces);
        ByteBuffer buffer = ByteBuffer.allocateDirect(BUFFER_BYTES);
        for (long at = 0; at < pieces.length(); at += BUFFER_BYTES) {
            buffer.clear().limit((int) Math.min(BUFFER_BYTES, pieces.length() - at));
            FileWriter.readFully(channel, buffer, at, path);
            tree.add(buffer.flip(), hasher);
        }
        return tree.finish();
    }

    /**
     * Hashes a file on several threads.
     *
     * @param pieces more than one
     * @param shareBytes what a thread takes at a time, rounded up to whole pieces
     */
    MerkleTree.Result hashTogether(FileChannel channel, Path path, Pieces pieces, int shareBytes, int threads)
            throws IOException {
        var layer = new byte[pieces.layerSize()];
        int share = Math.ceilDiv(shareBytes, pieces.pieceLength());
        var next = new AtomicInteger();
        Callable<Void> shares = () -> {
            ByteBuffer buffer = ByteBuffer.allocateDirect(share * pieces.pieceLength());
            for (int first = next.getAndAdd(share); first < pieces.count(); first = next.getAndAdd(share)) {
                hashShare(channel, path, pieces, first, Math.min(share, pieces.count() - first), buffer.clear(), layer);
            }
            return null;
        };
        try (var together = Executors.newFixedThreadPool(
                threads, Thread.ofPlatform().daemon().name("hash-", 0).factory())) {
            for (Future<Void> done : together.invokeAll(Collections.nCopies(threads, shares))) {
                done.get();
            }
        } catch (ExecutionException failure) {
            if (failure.getCause() instanceof IOException unreadable) {
                throw unreadable;
            }
            throw new IllegalStateException(failure);
        } catch (InterruptedException ended) {
            Thread.currentThread().interrupt();
            throw new IOException(path + " was not hashed: the thread was told to end", ended);
        }
        return new MerkleTree.Result(pieces, MerkleTree.rootOfLayer(pieces, layer, hasher), layer);
    }

    /** Hashes count pieces from first on, into their places in layer. */
    private void hashShare(
            FileChannel channel, Path path, Pieces pieces, int first, int count, ByteBuffer buffer, byte[] layer)
            throws IOException {
        int last = first + count - 1;
        long offset = pieces.offsetOf(first);
        buffer.limit((int) (pieces.offsetOf(last) + pieces.sizeOf(last) - offset));
        FileWriter.readFully(channel, buffer, offset, path);
        var leaves = new byte[Hash256.SIZE_BYTES * Math.ceilDiv(buffer.flip().remaining(), Pieces.BLOCK_SIZE)];
        hasher.hash(buffer, leaves, 0);
        int whole = pieces.blockCountOf(last) == pieces.blocksPerPiece() ? count : count - 1;
        int wholeLeaves = whole * pieces.blocksPerPiece() * Hash256.SIZE_BYTES;
        if (whole < count) {
            MerkleTree.pieceRoot(pieces, last, Arrays.copyOfRange(leaves, wholeLeaves, leaves.length))
                    .copyTo(layer, last * Hash256.SIZE_BYTES);
        }
        MerkleTree.reducePieces(pieces, leaves, whole, hasher);
        System.arraycopy(leaves, 0, layer, first * Hash256.SIZE_BYTES, whole * Hash256.SIZE_BYTES);
    }

    /** The SHA-1 hash of each piece, which a v1 or hybrid torrent lists. */
    public static byte[] sha1s(Path file, Pieces pieces) throws IOException {
        var hashes = new ByteWriter(Hash160.SIZE_BYTES * pieces.count());
        MessageDigest digest = Hash160.sha1Digest();
        ByteBuffer buffer = ByteBuffer.allocate(pieces.sizeOf(0));
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ)) {
            for (int piece = 0; piece < pieces.count(); piece++) {
                FileWriter.readFully(channel, buffer.clear().limit(pieces.sizeOf(piece)), pieces.offsetOf(piece), file);
                digest.update(buffer.flip());
                hashes.putBytes(digest.digest());
            }
        }
        return hashes.toBytes();
    }

    /** @throws IOException in one line if that is no name for a file */
    static Metainfo named(String name, MerkleTree.Result tree) throws IOException {
        try {
            return Metainfo.of(name, tree);
        } catch (MalformedException badName) {
            throw new IOException(badName.getMessage() + ". Rename the file.", badName);
        }
    }

    /** Adds the next bytes of a file, which must be whole blocks except at its end. */
    void add(MerkleTree tree, ByteBuffer bytes) {
        tree.add(bytes, hasher);
    }

    /** Whether a file has the right bytes of this piece. */
    boolean hasPiece(Path file, Metainfo metainfo, int piece) throws IOException {
        Pieces pieces = metainfo.pieces();
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ)) {
            return pieces.offsetOf(piece) + pieces.sizeOf(piece) <= channel.size()
                    && isRight(channel, file, metainfo, piece, ByteBuffer.allocateDirect(pieces.sizeOf(piece)));
        }
    }

    /** Returns the pieces that a file lacks or has with a wrong hash, in order. */
    public List<Integer> wrongPieces(Path file, Metainfo metainfo) throws IOException {
        Bitfield all = Bitfield.all(metainfo.pieces().count());
        return all.minus(verify(file, metainfo)).toBitSet().stream().boxed().toList();
    }

    /** Returns the pieces of a file that match the metainfo. Pieces past the file's end do not. */
    Bitfield verify(Path file, Metainfo metainfo) throws IOException {
        Pieces pieces = metainfo.pieces();
        int together = metainfo.isProvisional()
                ? 1
                : Math.max(1, SHARE_BYTES / pieces.pieceLength()); // Their blocks are hashed together.
        var right = new BitSet();
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ)) {
            long size = channel.size();
            int there = size >= pieces.length() ? pieces.count() : (int) (size / pieces.pieceLength());
            ByteBuffer buffer = ByteBuffer.allocateDirect(Math.min(together, pieces.count()) * pieces.sizeOf(0));
            for (int first = 0; first < there; first += together) {
                int[] run = IntStream.range(first, Math.min(first + together, there))
                        .toArray();
                int last = run[run.length - 1];
                long offset = pieces.offsetOf(first);
                buffer.clear().limit((int) (pieces.offsetOf(last) + pieces.sizeOf(last) - offset));
                FileWriter.readFully(channel, buffer, offset, file);
                Metainfo.Provisional provisional = metainfo.provisional();
                if (provisional != null) {
                    right.set(first, provisional.isPiece(first, buffer.flip()));
                    continue;
                }
                var leaves = new byte[Hash256.SIZE_BYTES * Math.ceilDiv(buffer.limit(), Pieces.BLOCK_SIZE)];
                hasher.hash(buffer.flip(), leaves, 0);
                metainfo.arePieces(run, leaves, hasher).stream().forEach(i -> right.set(run[i]));
            }
        }
        return Bitfield.of(right, pieces.count());
    }

    /** @param buffer with room for a piece */
    boolean isRight(FileChannel channel, Path file, Metainfo metainfo, int piece, ByteBuffer buffer)
            throws IOException {
        buffer.clear().limit(metainfo.pieces().sizeOf(piece));
        FileWriter.readFully(channel, buffer, metainfo.pieces().offsetOf(piece), file);
        return right(metainfo, new int[] {piece}, List.of(buffer.flip())).get(0);
    }

    /** Which pieces, by index in pieces, have the size and the hash that they must have. */
    BitSet right(Metainfo metainfo, int[] pieces, List<ByteBuffer> data) {
        Metainfo.Provisional provisional = metainfo.provisional();
        if (provisional != null) {
            var right = new BitSet();
            IntStream.range(0, pieces.length)
                    .filter(i -> provisional.isPiece(pieces[i], data.get(i)))
                    .forEach(right::set);
            return right;
        }
        var sized = new ArrayList<Integer>();
        var runs = new ArrayList<ByteBuffer>();
        int blocks = 0;
        for (int i = 0; i < pieces.length; i++) {
            if (data.get(i).remaining() == metainfo.pieces().sizeOf(pieces[i])) {
                sized.add(i);
                runs.add(data.get(i).duplicate());
                blocks += metainfo.pieces().blockCountOf(pieces[i]);
            }
        }
        var leaves = new byte[Hash256.SIZE_BYTES * blocks];
        hasher.hash(runs, leaves, 0);
        var right = new BitSet();
        metainfo.arePieces(sized.stream().mapToInt(i -> pieces[i]).toArray(), leaves, hasher).stream()
                .forEach(j -> right.set(sized.get(j)));
        return right;
    }
}
