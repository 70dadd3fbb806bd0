package shoal.verticles.store;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.BitSet;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.CachedFile;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.core.swarm.Bitfield;

/**
 * One file of a store. The entry is its own lock, except for the data, which is accessed by position. Threads that wait
 * for pieces wait on it, and are woken when pieces are verified, when the file is complete, and when it is released.
 */
final class StoreEntry {
    volatile Metainfo metainfo;
    /** The pieces that had their hashes when some process last looked. */
    final BitSet verified = new BitSet();

    /** Those of them that this process has hashed. */
    final BitSet checked = new BitSet();

    /** The pieces that this process computes with, here or not, and those of them that the present pass of checks has not reached. */
    final BitSet used = new BitSet();

    final BitSet due = new BitSet();

    /** The pieces that were fetched only to be kept, and may still be in the page cache. */
    final BitSet forDiskAlone = new BitSet();

    /** As {@link CorruptPieces#usedAs}. */
    volatile Hash256 usedAs;

    Path path;
    FileChannel channel;

    private @Nullable MemorySegment mapping;

    @Nullable PieceResumeData map; // of partial files

    @Nullable FileFingerprint fingerprint; // Set for complete files only.

    /**
     * Its size once all begun pieces have arrived, unless the download releases it first. The store's lock guards this.
     */
    long expectedBytes;

    long unsyncedBytes;
    long syncedNanos = System.nanoTime();
    boolean syncing;
    // This is locked before the entry, while the complete file is forced to disk.
    final Object settlement = new Object();
    boolean settling; // Whether the file is complete but perhaps not yet on disk.
    boolean closed;

    @Nullable IOException syncFailure; // The failure of a background sync.

    StoreEntry(Metainfo metainfo, Path path, FileChannel channel) {
        this.metainfo = metainfo;
        this.path = path;
        this.channel = channel;
        usedAs = metainfo.piecesRoot();
    }

    /** A whole file, as it looked when it was hashed. */
    static StoreEntry whole(Metainfo metainfo, Path path, FileChannel channel, FileFingerprint fingerprint) {
        var entry = new StoreEntry(metainfo, path, channel);
        entry.verified.set(0, metainfo.pieces().count());
        entry.fingerprint = fingerprint;
        return entry;
    }

    Hash256 root() {
        return metainfo.piecesRoot();
    }

    Bitfield pieces() {
        return asPieces(verified);
    }

    Bitfield asPieces(BitSet some) {
        return Bitfield.of(some, metainfo.pieces().count());
    }

    /** Whether it was complete, and has lost pieces where it lies. */
    synchronized boolean isDamagedWhole() {
        return map == null && verified.nextClearBit(0) < metainfo.pieces().count();
    }

    StoredFile view() {
        return view(metainfo);
    }

    /** @param named the same content, perhaps under another name */
    synchronized StoredFile view(Metainfo named) {
        return new StoredFile(path, named, pieces());
    }

    /** Returns whether a complete file still has the fingerprint with which it was hashed. It reads no data. */
    synchronized boolean isUnchanged() {
        return fingerprint != null && new CachedFileHashes(path, fingerprint, metainfo).isUnchanged();
    }

    long heldBytes() {
        return view().heldBytes();
    }

    /** Returns the bytes that will still be written while the file is held. The caller holds the store's lock. */
    long comingBytes(StoreSidecarFiles notes) {
        return notes.users(root()).isEmpty() ? 0 : Math.max(0, expectedBytes - heldBytes());
    }

    /** Bytes of these blocks. @throws IOException if they are not in the file, or not all here */
    long requireReadable(long firstBlock, int blockCount) throws IOException {
        Pieces pieces = metainfo.pieces();
        if (firstBlock < 0 || blockCount < 1 || firstBlock > pieces.blockCount() - blockCount) {
            throw new IOException("blocks " + firstBlock + " to " + (firstBlock + blockCount - 1) + " of "
                    + metainfo.name() + ", which has " + pieces.blockCount());
        }
        int last = pieces.pieceOfBlock(firstBlock + blockCount - 1);
        int missing = verified.nextClearBit(pieces.pieceOfBlock(firstBlock));
        if (missing <= last) {
            throw new IOException("piece " + missing + " of " + metainfo.name() + " is not here");
        }
        return pieces.sizeOfBlocks(firstBlock, blockCount);
    }

    /** Maps the whole file once. The mapping lives as long as it is reachable. */
    MemorySegment mapped() throws IOException {
        MemorySegment known = mapping;
        if (known == null) {
            known = channel.map(FileChannel.MapMode.READ_ONLY, 0, metainfo.length(), Arena.ofAuto());
            mapping = known;
        }
        return known;
    }

    /** Forces the written data to disk, and records it in the piece map. */
    void sync() throws IOException {
        PieceResumeData journal = map;
        if (journal != null && (unsyncedBytes > 0 || syncing)) {
            StoreFileMover.force(path, false);
            journal.prove(pieces(), Bitfield.none(metainfo.pieces().count()));
            unsyncedBytes = 0;
        }
    }

    /** Forces the data so far to disk. Pieces that are written meanwhile are logged again, since the log restarts. */
    void syncWhileOthersWrite() {
        Bitfield written;
        Path data;
        synchronized (this) {
            written = pieces();
            data = path;
        }
        IOException failure = null;
        try {
            StoreFileMover.force(data, false);
            uncache(written);
        } catch (IOException broken) {
            failure = broken;
        }
        synchronized (this) {
            syncing = false;
            syncedNanos = System.nanoTime();
            PieceResumeData journal = map;
            if (journal == null || closed) {
                return; // The file was completed or removed meanwhile.
            }
            try {
                if (failure == null) {
                    journal.prove(written, pieces().minus(written));
                }
            } catch (IOException broken) {
                failure = broken;
            }
            syncFailure = failure;
        }
    }

    /** Drops the pages of those of these pieces that are only kept, unless something has come to compute with them. */
    void uncache(Bitfield onDisk) {
        BitSet going = onDisk.toBitSet();
        Path data;
        synchronized (this) {
            going.and(forDiskAlone);
            forDiskAlone.andNot(going);
            going.andNot(used);
            data = path;
        }
        if (going.isEmpty() || !CachedFile.IS_POSSIBLE) {
            return;
        }
        long length = metainfo.pieceLength();
        try (var file = new CachedFile(data)) {
            for (int first = going.nextSetBit(0); first >= 0; ) {
                int end = going.nextClearBit(first);
                file.letGo(first * length, (end - first) * length);
                first = going.nextSetBit(end);
            }
        }
    }

    /** Nothing is written to the file any more, but it can still be read. */
    synchronized void abandon() throws IOException {
        closed = true;
        notifyAll();
        if (map != null) {
            map.close();
        }
    }

    synchronized void close() throws IOException {
        try {
            abandon();
        } finally {
            channel.close();
        }
    }
}
