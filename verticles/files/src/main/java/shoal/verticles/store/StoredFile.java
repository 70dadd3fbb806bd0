package shoal.verticles.store;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.core.swarm.Bitfield;

/**
 * A snapshot of one file in the store.
 *
 * @param path where its bytes lie; of a partial file the sparse data file
 * @param verified pieces whose hash was right when they were written or read
 */
public record StoredFile(Path path, Metainfo metainfo, Bitfield verified) {
    /**
     * Ends the name of a file that one node lends to another. Such a file is never listed or announced, is fetched only from its lender,
     * and does not outlive the process.
     */
    public static final String LOAN = ".shoal-loan";

    public static boolean isLoan(String name) {
        return name.endsWith(LOAN);
    }

    public boolean isLoan() {
        return isLoan(metainfo.name());
    }

    /** @param name the same content, perhaps under another name */
    public StoredFile named(Metainfo name) {
        return new StoredFile(path, name, verified);
    }

    /** A provisional file is never whole: it has to be confirmed first. */
    public boolean isWhole() {
        return verified.isFull() && !metainfo.isProvisional();
    }

    /** Whether these bytes are all in verified pieces. */
    public boolean holds(long offset, long size) {
        if (size == 0) {
            return true;
        }
        Pieces pieces = metainfo.pieces();
        if (offset < 0 || size < 0 || offset > pieces.length() - size) {
            return false;
        }
        int last = (int) ((offset + size - 1) / pieces.pieceLength());
        int missing = verified.nextClear((int) (offset / pieces.pieceLength()));
        return missing < 0 || missing > last;
    }

    /** The bytes in verified pieces; ranges that touch are one. */
    public List<ByteRange> heldRanges() {
        var ranges = new ArrayList<ByteRange>();
        Pieces pieces = metainfo.pieces();
        for (int first = verified.nextSet(0); first >= 0; ) {
            int end = verified.nextClear(first);
            int last = end < 0 ? pieces.count() - 1 : end - 1;
            long offset = pieces.offsetOf(first);
            ranges.add(new ByteRange(offset, pieces.offsetOf(last) + pieces.sizeOf(last) - offset));
            first = end < 0 ? -1 : verified.nextSet(end);
        }
        return List.copyOf(ranges);
    }

    /** The pieces that cover these bytes, here or not. @throws IllegalArgumentException for bytes past the end */
    public static Bitfield covering(Pieces pieces, List<ByteRange> ranges) {
        var covering = new BitSet();
        for (ByteRange range : ranges) {
            if (range.size() > 0) {
                int first = (int) (range.offset() / pieces.pieceLength());
                covering.set(first, (int) ((range.end() - 1) / pieces.pieceLength()) + 1);
            }
        }
        return Bitfield.of(covering, pieces.count());
    }

    /** Bytes in verified pieces. */
    public long heldBytes() {
        return verified.sizeIn(metainfo.pieces());
    }

    public Hash256 piecesRoot() {
        return metainfo.piecesRoot();
    }
}
