package shoal.verticles.store;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.List;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;

/** Writes and reads the pieces of a store's files. None is written or handed out unless it has its hash. Every method blocks on disk. */
public final class StoredPieces {
    /**
     * The interval at which a growing file is forced to disk. Newer data is rehashed after a crash, which is much
     * faster than downloading it.
     */
    private static final long SYNC_EVERY_NANOS = 10_000_000_000L;

    /** Pages can leave the cache only once they are on disk, so pieces that nothing reads are forced there after so many bytes. */
    private static final long MOST_CACHED_BYTES = 64L << 20;

    private final ModelFileStore store;
    private final FileHasher hasher;
    private final StoreSidecarFiles notes;

    StoredPieces(ModelFileStore store, FileHasher hasher, StoreSidecarFiles notes) {
        this.store = store;
        this.hasher = hasher;
        this.notes = notes;
    }

    /**
     * Hashes a piece and writes it if it is right.
     *
     * @param data what remains is the whole piece; its position may move
     * @return whether it was right; if not, nothing is written
     * @throws IOException if the disk is full or broken, or the file is not {@link ModelFileStore#begin begun}
     */
    public boolean write(Hash256 piecesRoot, int piece, ByteBuffer data) throws IOException {
        return write(piecesRoot, new int[] {piece}, List.of(data)).get(0);
    }

    /**
     * Verifies and writes several pieces, hashing their blocks together.
     *
     * @param pieces distinct piece numbers
     * @return the indexes into {@code pieces} of those that were correct
     */
    public BitSet write(Hash256 piecesRoot, int[] pieces, List<ByteBuffer> data) throws IOException {
        return write(piecesRoot, pieces, data, false);
    }

    /** @param forDiskAlone whether nothing is about to read them, so that they are to take no memory from layers that compute */
    public BitSet write(Hash256 piecesRoot, int[] pieces, List<ByteBuffer> data, boolean forDiskAlone)
            throws IOException {
        StoreEntry entry = store.entry(piecesRoot);
        Metainfo metainfo = entry.metainfo;
        BitSet right = hasher.right(metainfo, pieces, data);
        BitSet missing = (BitSet) right.clone();
        synchronized (entry) {
            right.stream().filter(i -> entry.verified.get(pieces[i])).forEach(missing::clear);
        }
        try {
            for (int i = missing.nextSetBit(0); i >= 0; ) {
                MemorySegment run = MemorySegment.ofBuffer(data.get(i));
                int end = i + 1;
                while (missing.get(end) && pieces[end] == pieces[end - 1] + 1 && isBehind(run, data.get(end))) {
                    run = run.reinterpret(run.byteSize() + data.get(end).remaining());
                    end++;
                }
                StoreFileMover.writeFully(
                        entry.channel, run.asByteBuffer(), metainfo.pieces().offsetOf(pieces[i]), entry.path);
                i = missing.nextSetBit(end);
            }
        } catch (IOException failure) {
            throw new IOException(failure.getMessage() + ": what is here is kept", failure);
        }
        synchronized (entry) {
            missing.stream().filter(i -> entry.verified.get(pieces[i])).forEach(missing::clear);
            if (entry.map == null || missing.isEmpty()) {
                return right;
            }
            entry.map.note(missing.stream().map(i -> pieces[i]).toArray());
            missing.stream().forEach(i -> {
                entry.verified.set(pieces[i]);
                entry.checked.set(pieces[i]);
                entry.forDiskAlone.set(pieces[i], forDiskAlone);
                entry.unsyncedBytes += metainfo.pieces().sizeOf(pieces[i]);
            });
            entry.notifyAll();
            if (entry.syncFailure != null) {
                throw entry.syncFailure;
            }
            boolean isDue = System.nanoTime() - entry.syncedNanos >= SYNC_EVERY_NANOS
                    || forDiskAlone && entry.unsyncedBytes >= MOST_CACHED_BYTES;
            if (entry.syncing || !isDue) {
                return right;
            }
            entry.syncing = true;
            entry.unsyncedBytes = 0;
        }
        Thread.ofPlatform().daemon().name("store-sync").start(entry::syncWhileOthersWrite);
        return right;
    }

    /**
     * Returns whether the buffer follows the run in memory, as the pieces of one frame do. One system call can then
     * write both.
     */
    private static boolean isBehind(MemorySegment run, ByteBuffer next) {
        return run.isNative()
                && next.isDirect()
                && MemorySegment.ofBuffer(next).address() == run.address() + run.byteSize();
    }

    /**
     * Maps verified blocks without copying. The mapping lives as long as the segment is reachable. If another program
     * truncates the file meanwhile, the process can crash; for such files use {@link #read(Hash256, long, int,
     * ByteBuffer)}.
     *
     * @throws IOException if the file or a piece is missing, or the file has changed
     */
    public MemorySegment read(Hash256 piecesRoot, long firstBlock, int blockCount) throws IOException {
        StoreEntry entry = unchanged(piecesRoot);
        check(entry, firstBlock, blockCount);
        synchronized (entry) {
            long size = entry.requireReadable(firstBlock, blockCount);
            return entry.mapped().asSlice(firstBlock * Pieces.BLOCK_SIZE, size);
        }
    }

    /** @throws IOException if the file is not here, or has changed since it was verified: then it is forgotten */
    public void requireUnchanged(Hash256 piecesRoot) throws IOException {
        notes.touch(unchanged(piecesRoot).metainfo.piecesRoot());
    }

    /** Copies verified blocks into the caller's buffer, which must have room. @throws IOException as above */
    public void read(Hash256 piecesRoot, long firstBlock, int blockCount, ByteBuffer target) throws IOException {
        StoreEntry entry = unchanged(piecesRoot);
        notes.touch(piecesRoot);
        check(entry, firstBlock, blockCount);
        ByteBuffer part;
        FileChannel channel;
        synchronized (entry) {
            int size = (int) entry.requireReadable(firstBlock, blockCount);
            part = target.slice(target.position(), size);
            target.position(target.position() + size);
            channel = entry.channel;
        }
        StoreFileMover.readFully(channel, part, firstBlock * Pieces.BLOCK_SIZE, entry.path);
    }

    /** @throws IOException if one of these bytes is in a missing or damaged piece */
    void requireIntact(Hash256 piecesRoot, long offset, int size) throws IOException {
        StoreEntry entry = store.entry(piecesRoot);
        long firstBlock = offset / Pieces.BLOCK_SIZE;
        int blockCount = (int) (Math.ceilDiv(offset + size, Pieces.BLOCK_SIZE) - firstBlock);
        check(entry, firstBlock, blockCount);
        synchronized (entry) {
            entry.requireReadable(firstBlock, blockCount);
        }
    }

    /** A peer would take a rotten piece for an attack, and refuse the sound ones too. */
    private void check(StoreEntry entry, long firstBlock, int blockCount) throws IOException {
        Pieces shape = entry.metainfo.pieces();
        synchronized (entry) {
            entry.requireReadable(firstBlock, blockCount);
        }
        var pieces = new BitSet();
        pieces.set(shape.pieceOfBlock(firstBlock), shape.pieceOfBlock(firstBlock + blockCount - 1) + 1);
        store.integrity().check(entry, pieces);
    }

    /** Returns the entry. If its file has changed, it forgets the file and throws. */
    private StoreEntry unchanged(Hash256 piecesRoot) throws IOException {
        StoreEntry entry = store.entry(piecesRoot);
        Path path;
        FileFingerprint fingerprint;
        synchronized (entry) {
            path = entry.path;
            fingerprint = entry.fingerprint;
        }
        if (fingerprint != null) {
            try {
                fingerprint.requireStill(path);
            } catch (IOException changed) {
                store.forget(entry);
                throw changed;
            }
        }
        return entry;
    }
}
