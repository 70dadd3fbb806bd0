package shoal.core.bittorrent;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.stream.IntStream;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.metainfo.TorrentInfo;
import shoal.core.bittorrent.PeerMessage.Block;

/**
 * Where a stored file lies in a torrent. The two may have different piece lengths, and in a v1 torrent of several files a file begins
 * anywhere in a piece.
 *
 * @param start of the stored file in the torrent's space of pieces
 * @param paddedEnd the torrent has only zeros between the stored file's end and here
 */
public record FileSpan(Pieces torrent, Pieces stored, long start, long paddedEnd) {
    /** @param stored the file itself, or a provisional one, which is the whole pieces around it */
    public static FileSpan of(TorrentInfo info, TorrentInfo.File file, Metainfo stored) {
        Metainfo.Provisional provisional = stored.provisional();
        long start = file.offset() - (provisional == null ? 0 : provisional.offset());
        long next = info.files().stream()
                .filter(other -> other.length() > 0 && other.offset() >= file.end())
                .mapToLong(TorrentInfo.File::offset)
                .min()
                .orElse(info.pieces().length());
        return new FileSpan(info.pieces(), stored.pieces(), start, Math.max(next, start + stored.length()));
    }

    private long end() {
        return start + stored.length();
    }

    /** The stored pieces that a peer with these pieces of the torrent can give, among those that touch one piece of the torrent. */
    public BitSet storedPiecesAround(int torrentPiece, BitSet peerHas) {
        long from = Math.max(start, (long) torrentPiece * torrent.pieceLength());
        return storedPieces(from, Math.min(end(), (torrentPiece + 1L) * torrent.pieceLength()), peerHas);
    }

    /** The same among all stored pieces. */
    public BitSet storedPieces(BitSet peerHas) {
        return storedPieces(start, end(), peerHas);
    }

    private BitSet storedPieces(long from, long to, BitSet peerHas) {
        var pieces = new BitSet();
        for (int piece = storedPieceAt(from); from < to && piece <= storedPieceAt(to - 1); piece++) {
            long first = start + stored.offsetOf(piece);
            if (allSet(peerHas, torrentPieceAt(first), torrentPieceAt(first + stored.sizeOf(piece) - 1))) {
                pieces.set(piece);
            }
        }
        return pieces;
    }

    /** The torrent's pieces that touch one stored piece, and that can be handed out whole. */
    public IntStream torrentPiecesAround(int storedPiece, BitSet verified) {
        long first = start + stored.offsetOf(storedPiece);
        return IntStream.rangeClosed(torrentPieceAt(first), torrentPieceAt(first + stored.sizeOf(storedPiece) - 1))
                .filter(piece -> holds(piece, verified));
    }

    /** Whether a piece of the torrent can be handed out whole from the stored file. */
    public boolean holds(int torrentPiece, BitSet verified) {
        long from = torrent.offsetOf(torrentPiece);
        long to = from + torrent.sizeOf(torrentPiece);
        return from >= start
                && from < end()
                && to <= paddedEnd
                && allSet(verified, storedPieceAt(from), storedPieceAt(Math.min(to, end()) - 1));
    }

    /** The requests for bytes of the stored file. None crosses a 16 KiB block of the torrent or of the stored file. */
    public List<Block> blocks(long storedOffset, long size) {
        var blocks = new ArrayList<Block>();
        for (long at = storedOffset; at < storedOffset + size; ) {
            long there = start + at;
            int length = (int) Math.min(
                    storedOffset + size - at,
                    Pieces.BLOCK_SIZE - Math.max(at % Pieces.BLOCK_SIZE, there % Pieces.BLOCK_SIZE));
            blocks.add(new Block(torrentPieceAt(there), (int) (there % torrent.pieceLength()), length));
            at += length;
        }
        return blocks;
    }

    /** Where a block of the torrent begins in the stored file; in the padding it lies beyond the file's end. */
    public long storedOffset(Block block) {
        return block.start(torrent) - start;
    }

    private int torrentPieceAt(long offset) {
        return (int) (offset / torrent.pieceLength());
    }

    private int storedPieceAt(long torrentOffset) {
        return (int) ((torrentOffset - start) / stored.pieceLength());
    }

    private static boolean allSet(BitSet bits, int first, int last) {
        for (int i = first; i <= last; i++) { // nextClearBit would walk through all of a full set.
            if (!bits.get(i)) {
                return false;
            }
        }
        return true;
    }
}
