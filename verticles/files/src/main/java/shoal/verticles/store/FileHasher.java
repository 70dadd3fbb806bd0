package shoal.verticles.store;

import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.cpu.Throttle;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.core.swarm.Bitfield;
import shoal.verticles.progress.Progress;

/** Hashes files and pieces, to identify a file and to find its correct pieces. */
public final class FileHasher {
    private static final int BUFFER_BYTES = 1 << 20; // whole blocks
    /** Each thread takes this much of a large file at a time, rounded to whole pieces. */
    private static final int SHARE_BYTES = 4 << 20;

    private static final long LARGE_BYTES = 64L << 20;
    private static final int MAX_THREADS = 8; // More threads would wait for memory or disk.

    /** A restart loses one such part of a pass at most, or {@link #LEAST_MARKED_BYTES}. */
    private static final int BOOKMARKS = 32;

    private static final long LEAST_MARKED_BYTES = 512L << 20;
    /** The file of an older bookmark has changed or gone. */
    private static final Duration BOOKMARK_LIFE = Duration.ofDays(7);

    private static final long FOLLOW_MILLIS = 200;

    private final BlockHasher hasher;
    private final @Nullable Path bookmarks;
    /** The passes that run now, by their subject. A pull and the piece server often find one file at the same moment. */
    private final Map<String, Pass> passes = new ConcurrentHashMap<>();

    /** The bytes that a pass hashes. Several threads call it at once. */
    interface Source {
        /** Fills what remains of the buffer. */
        void read(long offset, ByteBuffer target) throws IOException;
    }

    /** @param result null if it has ended early */
    private record Pass(AtomicLong doneBytes, CompletableFuture<MerkleTree.@Nullable Result> result) {}

    public FileHasher(BlockHasher hasher) {
        this(hasher, null);
    }

    /** @param bookmarks the folder in which passes note how far they are; null if each is to begin at zero */
    FileHasher(BlockHasher hasher, @Nullable Path bookmarks) {
        this.hasher = hasher;
        this.bookmarks = bookmarks;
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
        return hash(file, FileFingerprint.of(file));
    }

    /**
     * Hashes a file with this fingerprint, and names it after its path.
     *
     * @throws IOException if it changes meanwhile
     */
    Metainfo hash(Path path, FileFingerprint before) throws IOException {
        return hash(path, before, _ -> {});
    }

    /** @param progress is called on this thread, and may throw to end the pass */
    Metainfo hash(Path path, FileFingerprint before, Consumer<Progress> progress) throws IOException {
        if (before.size() == 0) {
            throw new IOException(path + " is empty; there is nothing to share.");
        }
        String name = path.getFileName().toString();
        Metainfo metainfo;
        try (FileChannel channel = FileChannel.open(path, StandardOpenOption.READ)) {
            metainfo = named(
                    name,
                    hash(
                            path.toRealPath() + " " + before,
                            before.size(),
                            (offset, target) -> StoreFileMover.readFully(channel, target, offset, path),
                            done -> progress.accept(new Progress(name, done, before.size()))));
        }
        before.requireStill(path);
        return metainfo;
    }

    /**
     * Hashes a large source on all cores, from where an earlier pass has ended.
     *
     * @param subject differs for all other bytes
     */
    MerkleTree.Result hash(String subject, long size, Source source, LongConsumer progress) throws IOException {
        Pieces pieces = Pieces.of(size);
        if (size < LARGE_BYTES) {
            return hashAlone(source, pieces);
        }
        var own = new Pass(new AtomicLong(), new CompletableFuture<>());
        while (passes.putIfAbsent(subject, own) instanceof Pass other) {
            if (follow(other, progress) instanceof MerkleTree.Result result) {
                return result;
            }
        }
        MerkleTree.Result result = null;
        try {
            int threads = Math.min(MAX_THREADS, Runtime.getRuntime().availableProcessors());
            result = hashTogether(source, pieces, SHARE_BYTES, threads, bookmark(subject), done -> {
                own.doneBytes.set(done);
                progress.accept(done);
            });
            return result;
        } finally {
            passes.remove(subject);
            own.result.complete(result);
        }
    }

    private static MerkleTree.@Nullable Result follow(Pass pass, LongConsumer progress) {
        while (!pass.result.isDone()) {
            progress.accept(pass.doneBytes.get());
            pass.result
                    .copy()
                    .completeOnTimeout(null, FOLLOW_MILLIS, TimeUnit.MILLISECONDS)
                    .join();
        }
        return pass.result.join();
    }

    private @Nullable HashCheckpoint bookmark(String subject) {
        if (bookmarks == null) {
            return null;
        }
        long oldest = System.currentTimeMillis() - BOOKMARK_LIFE.toMillis();
        for (File file : Objects.requireNonNullElse(bookmarks.toFile().listFiles(), new File[0])) {
            if (file.lastModified() < oldest) {
                boolean _ = file.delete();
            }
        }
        return new HashCheckpoint(
                bookmarks.resolve(
                        Hash256.sha256(subject.getBytes(StandardCharsets.UTF_8)).toHex()),
                subject);
    }

    private MerkleTree.Result hashAlone(Source source, Pieces pieces) throws IOException {
        MerkleTree tree = new MerkleTree(pieces);
        ByteBuffer buffer = ByteBuffer.allocateDirect(BUFFER_BYTES);
        for (long at = 0; at < pieces.length(); at += BUFFER_BYTES) {
            source.read(at, buffer.clear().limit((int) Math.min(BUFFER_BYTES, pieces.length() - at)));
            tree.add(buffer.flip(), hasher);
        }
        return tree.finish();
    }

    /**
     * Hashes on several threads.
     *
     * @param pieces more than one
     * @param shareBytes what a thread takes at a time, rounded up to whole pieces
     */
    MerkleTree.Result hashTogether(
            Source source,
            Pieces pieces,
            int shareBytes,
            int threads,
            @Nullable HashCheckpoint bookmark,
            LongConsumer progress)
            throws IOException {
        byte[] known = bookmark == null ? new byte[0] : bookmark.load();
        byte[] layer = Arrays.copyOf(known, pieces.layerSize());
        int share = Math.ceilDiv(shareBytes, pieces.pieceLength());
        int done = known.length / Hash256.SIZE_BYTES;
        int marked = done;
        long stride = Math.max(pieces.count() / BOOKMARKS, LEAST_MARKED_BYTES / pieces.pieceLength());
        var buffers = ThreadLocal.withInitial(() -> ByteBuffer.allocateDirect(share * pieces.pieceLength()));
        var shares = new ArrayDeque<Future<Integer>>();
        try (var together = Executors.newFixedThreadPool(
                threads, Thread.ofPlatform().daemon().name("hash-", 0).factory())) {
            for (int next = done; next < pieces.count(); next += share) {
                int first = next;
                int count = Math.min(share, pieces.count() - first);
                shares.add(together.submit(() -> {
                    hashShare(source, pieces, first, count, buffers.get().clear(), layer);
                    Throttle.restAmong(threads);
                    return first + count;
                }));
            }
            try {
                while (!shares.isEmpty()) {
                    done = await(shares.remove());
                    if (done - marked >= stride) {
                        mark(bookmark, layer, done);
                        marked = done;
                    }
                    progress.accept(Math.min(pieces.length(), (long) done * pieces.pieceLength()));
                }
            } catch (IOException | RuntimeException ended) {
                shares.forEach(waiting -> waiting.cancel(false));
                mark(bookmark, layer, done);
                throw ended;
            }
        }
        if (bookmark != null) {
            bookmark.delete();
        }
        return new MerkleTree.Result(pieces, MerkleTree.rootOfLayer(pieces, layer, hasher), layer);
    }

    private static void mark(@Nullable HashCheckpoint bookmark, byte[] layer, int pieces) {
        try {
            if (bookmark != null) {
                bookmark.save(Arrays.copyOf(layer, pieces * Hash256.SIZE_BYTES));
            }
        } catch (IOException full) {
            // A file that lies elsewhere can be served from a full disk. Only a restart would cost more.
        }
    }

    private static int await(Future<Integer> share) throws IOException {
        try {
            return share.get();
        } catch (ExecutionException failure) {
            if (failure.getCause() instanceof IOException unreadable) {
                throw unreadable;
            }
            throw new IllegalStateException(failure);
        } catch (InterruptedException ended) {
            Thread.currentThread().interrupt();
            throw new IOException("the file was not hashed: the thread was told to end", ended);
        }
    }

    /** Hashes count pieces from first on, into their places in layer. */
    private void hashShare(Source source, Pieces pieces, int first, int count, ByteBuffer buffer, byte[] layer)
            throws IOException {
        int last = first + count - 1;
        long offset = pieces.offsetOf(first);
        buffer.limit((int) (pieces.offsetOf(last) + pieces.sizeOf(last) - offset));
        source.read(offset, buffer);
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
                StoreFileMover.readFully(
                        channel, buffer.clear().limit(pieces.sizeOf(piece)), pieces.offsetOf(piece), file);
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
                StoreFileMover.readFully(channel, buffer, offset, file);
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
        StoreFileMover.readFully(channel, buffer, metainfo.pieces().offsetOf(piece), file);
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
