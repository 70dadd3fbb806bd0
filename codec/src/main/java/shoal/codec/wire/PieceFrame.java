package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;

/** A frame of a file transfer. */
public sealed interface PieceFrame extends Frame {
    /** Asks which files the peer seeds. */
    record ListFiles() implements PieceFrame {}

    /** What the peer seeds. */
    record FileList(List<FileEntry> files) implements PieceFrame {
        public static final int MAX_FILES = 4096;

        public FileList {
            requireRange("files", files.size(), 0, MAX_FILES);
            files = List.copyOf(files);
        }
    }

    /** Asks for a file's metadata by its info-hash or its pieces root. */
    record RequestMetadata(Hash256 hash) implements PieceFrame {}

    /**
     * A file's metadata (BEP 52).
     *
     * @param info the bencoded info dictionary, whose SHA-256 is the info-hash
     * @param pieceLayer the hashes of all pieces, 32 bytes each; empty for a file of one piece
     */
    record Metadata(ByteBuffer info, ByteBuffer pieceLayer) implements PieceFrame {
        /** A hybrid torrent has 20 bytes for each piece.  */
        public static final int MAX_INFO_BYTES = 2 * 1024 * 1024;

        public static final int MAX_PIECE_LAYER_BYTES = 2 * 1024 * 1024;

        public Metadata {
            requireRange("info size", info.remaining(), 1, MAX_INFO_BYTES);
            requireRange("piece layer size", pieceLayer.remaining(), 0, MAX_PIECE_LAYER_BYTES);
            info = info.asReadOnlyBuffer();
            pieceLayer = pieceLayer.asReadOnlyBuffer();
        }
    }

    /** Asks which pieces of a file the peer holds, and to be told of each further one on this stream. */
    record Follow(Hash256 piecesRoot) implements PieceFrame {}

    /** The verified pieces that the sender holds: one bit a piece, the first piece in the highest bit of the first byte. */
    record Holding(Hash256 piecesRoot, ByteBuffer bitfield) implements PieceFrame {
        public static final int MAX_BITFIELD_BYTES = Metadata.MAX_PIECE_LAYER_BYTES / 32 / 8;

        public Holding {
            requireRange("bitfield size", bitfield.remaining(), 0, MAX_BITFIELD_BYTES);
            bitfield = bitfield.asReadOnlyBuffer();
        }
    }

    /** The sender has just verified these pieces too. */
    record Have(Hash256 piecesRoot, int firstPiece, int pieceCount) implements PieceFrame {
        public Have {
            requireRange("first piece", firstPiece, 0, 8 * Holding.MAX_BITFIELD_BYTES);
            requireRange("piece count", pieceCount, 1, 8 * Holding.MAX_BITFIELD_BYTES);
        }

        /** One for each run of neighbours. */
        public static List<Frame> ofAll(Hash256 piecesRoot, BitSet pieces) {
            var runs = new ArrayList<Frame>();
            for (int first = pieces.nextSetBit(0); first >= 0; ) {
                int end = pieces.nextClearBit(first);
                runs.add(new Have(piecesRoot, first, end - first));
                first = pieces.nextSetBit(end);
            }
            return runs;
        }
    }

    /**
     * The sender has given these pieces to another, and wants them fetched there: first copies go to any peer, the others come
     * from each other.
     */
    record Placed(Hash256 piecesRoot, int firstPiece, int pieceCount) implements PieceFrame {
        public Placed {
            requireRange("first piece", firstPiece, 0, 8 * Holding.MAX_BITFIELD_BYTES);
            requireRange("piece count", pieceCount, 1, 8 * Holding.MAX_BITFIELD_BYTES);
        }
    }

    /** Other peers that follow the same file at the sender, and take connections; unasked, and again when there are more. */
    record Followers(Hash256 piecesRoot, List<Contact> contacts) implements PieceFrame {
        public Followers {
            requireRange("contacts", contacts.size(), 1, MAX_CONTACTS);
            contacts = List.copyOf(contacts);
        }
    }

    /** Asks for neighbouring blocks. Blocks are 16 KiB and counted over the whole file; the last may be shorter (BEP 52). */
    record RequestPiece(Hash256 piecesRoot, long firstBlock, int blockCount) implements PieceFrame {
        /** 4 MiB: one request must not fill a peer's send buffer. */
        public static final int MAX_BLOCKS = 256;

        public RequestPiece {
            requireRange("first block", firstBlock, 0, 1L << 46);
            requireRange("block count", blockCount, 1, MAX_BLOCKS);
        }
    }

    /** The blocks asked for, all of them. */
    record PieceData(Hash256 piecesRoot, long firstBlock, ByteBuffer data) implements PieceFrame {
        public static final int MAX_DATA_BYTES = RequestPiece.MAX_BLOCKS * 16 * 1024;

        public PieceData {
            requireRange("first block", firstBlock, 0, 1L << 46);
            requireRange("data size", data.remaining(), 1, MAX_DATA_BYTES);
        }
    }

    /** The blocks asked for won't come. */
    record PieceRefused(Hash256 piecesRoot, long firstBlock, ErrorCode code) implements PieceFrame {}

    /** Withdraws a {@link RequestPiece} that may not have been answered yet. */
    record CancelRequest(Hash256 piecesRoot, long firstBlock, int blockCount) implements PieceFrame {
        public CancelRequest {
            requireRange("first block", firstBlock, 0, 1L << 46);
            requireRange("block count", blockCount, 1, RequestPiece.MAX_BLOCKS);
        }
    }

    /** What the sender is doing, until the next such frame or the stream's end. */
    record Work(Set<Urgency> underWay) implements PieceFrame {
        public Work {
            underWay = Set.copyOf(underWay);
        }

        int bits() {
            return underWay.stream().mapToInt(each -> 1 << each.ordinal()).sum();
        }

        static Work ofBits(int bits) {
            return new Work(Stream.of(Urgency.values())
                    .filter(each -> (bits >> each.ordinal() & 1) == 1)
                    .collect(Collectors.toSet()));
        }
    }
}
