package shoal.verticles.store;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.BitSet;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.swarm.Bitfield;

/**
 * One file of a store. Guarded by itself, but for the data, which is written and read at positions. Whoever waits for pieces waits
 * on it, and is woken when some are verified, when the file becomes whole, and when it is let go of.
 */
final class StoreEntry {
    volatile Metainfo metainfo;
    final BitSet verified = new BitSet();
    Path path;
    FileChannel channel;

    private @Nullable MemorySegment mapping;

    @Nullable PieceMap map; // of partial files

    @Nullable Fingerprint fingerprint; // of whole files

    /** What it will hold when all that was begun has come, unless whoever fetches it lets go of it before. Guarded by the store. */
    long expectedBytes;

    long unsyncedBytes;
    long syncedNanos = System.nanoTime();
    boolean syncing;
    final Object settlement = new Object(); // locked before the entry, while the whole file is forced to disk
    boolean settling; // whole, and perhaps not on disk
    boolean closed;

    @Nullable IOException syncFailure; // of a thread that nobody waits for

    StoreEntry(Metainfo metainfo, Path path, FileChannel channel) {
        this.metainfo = metainfo;
        this.path = path;
        this.channel = channel;
    }

    /** A whole file, as it looked when it was hashed. */
    static StoreEntry whole(Metainfo metainfo, Path path, FileChannel channel, Fingerprint fingerprint) {
        var entry = new StoreEntry(metainfo, path, channel);
        entry.verified.set(0, metainfo.pieces().count());
        entry.fingerprint = fingerprint;
        return entry;
    }

    Hash256 root() {
        return metainfo.piecesRoot();
    }

    Bitfield pieces() {
        return Bitfield.of(verified, metainfo.pieces().count());
    }

    StoredFile view() {
        return view(metainfo);
    }

    /** @param named the same content, perhaps under another name */
    synchronized StoredFile view(Metainfo named) {
        return new StoredFile(path, named, pieces());
    }

    /** Whether a whole file is still there as it was when it was hashed. Reads none of it. */
    synchronized boolean isUnchanged() {
        return fingerprint != null && new KnownFile(path, fingerprint, metainfo).isUnchanged();
    }

    long heldBytes() {
        return view().heldBytes();
    }

    /** What will still be written to it, as long as somebody works with it. Guarded by the store. */
    long comingBytes(StoreNotes notes) {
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

    /** All of it, mapped once; the mapping lives as long as somebody holds it. */
    MemorySegment mapped() throws IOException {
        MemorySegment known = mapping;
        if (known == null) {
            known = channel.map(FileChannel.MapMode.READ_ONLY, 0, metainfo.length(), Arena.ofAuto());
            mapping = known;
        }
        return known;
    }

    /** Forces to disk what is written, and proves it. */
    void sync() throws IOException {
        PieceMap journal = map;
        if (journal != null && (unsyncedBytes > 0 || syncing)) {
            FileWriter.force(path, false);
            journal.prove(pieces(), Bitfield.none(metainfo.pieces().count()));
            unsyncedBytes = 0;
        }
    }

    /** Forces to disk what is written by now; what is written meanwhile is noted again, as the log begins anew. */
    void syncWhileOthersWrite() {
        Bitfield written;
        Path data;
        synchronized (this) {
            written = pieces();
            data = path;
        }
        IOException failure = null;
        try {
            FileWriter.force(data, false);
        } catch (IOException broken) {
            failure = broken;
        }
        synchronized (this) {
            syncing = false;
            syncedNanos = System.nanoTime();
            PieceMap journal = map;
            if (journal == null || closed) {
                return; // it has become whole meanwhile, or is gone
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

    synchronized void close() throws IOException {
        closed = true;
        notifyAll();
        channel.close();
        if (map != null) {
            map.close();
        }
    }
}
