package shoal.core.bittorrent;

import java.nio.ByteBuffer;
import java.util.BitSet;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Pieces;

/** A message of the peer wire: BEP 3, the fast extension (BEP 6), the extension protocol (BEP 10) and hash requests (BEP 52). */
public sealed interface PeerMessage {
    /** No torrent that Shoal reads has more pieces. */
    int MAX_PIECES = 1 << 22;

    /** The first 68 bytes each way. @param v2 whether the sender of a v1 hash would take the hybrid's v2 hash in the answer */
    record Handshake(boolean extended, boolean fast, boolean v2, Hash160 infoHash, Hash160 peerId)
            implements PeerMessage {
        /** Shoal's own, which offers both extensions. */
        public static Handshake of(boolean v2, Hash160 infoHash, Hash160 peerId) {
            return new Handshake(true, true, v2, infoHash, peerId);
        }
    }

    /** The messages without a body. */
    enum Signal implements PeerMessage {
        KEEP_ALIVE(-1),
        CHOKE(0),
        UNCHOKE(1),
        INTERESTED(2),
        NOT_INTERESTED(3),
        HAVE_ALL(14),
        HAVE_NONE(15);

        final int id;

        Signal(int id) {
            this.id = id;
        }
    }

    record Have(int piece) implements PeerMessage {
        public Have {
            Bounds.requireRange("piece", piece, 0, MAX_PIECES - 1);
        }
    }

    /** The bitfield. It may come before the count of pieces is known. @param size in pieces, which the wire rounds up to whole bytes */
    record Holds(BitSet pieces, int size) implements PeerMessage {}

    /** Some bytes of one piece. Clients ask for 16 KiB; a few old ones for up to 128 KiB. */
    record Block(int piece, int offset, int size) {
        public static final int MAX_SIZE = 128 * 1024;

        public Block {
            Bounds.requireRange("piece", piece, 0, MAX_PIECES - 1);
            Bounds.requireRange("offset in the piece", offset, 0, Pieces.MAX_PIECE_LENGTH - 1);
            Bounds.requireRange("block size", size, 1, MAX_SIZE);
        }

        /** Where it begins in the torrent's space of pieces. */
        public long start(Pieces torrent) {
            return (long) piece * torrent.pieceLength() + offset;
        }

        /** The last piece counts as whole: in a v2 torrent libtorrent asks for the padding after the file too. */
        public boolean liesIn(Pieces torrent) {
            return piece < torrent.count() && offset + size <= torrent.pieceLength();
        }
    }

    record Request(Block block) implements PeerMessage {}

    record Cancel(Block block) implements PeerMessage {}

    record Reject(Block block) implements PeerMessage {}

    /** @param data is lent by the decoder, and valid until its handler returns */
    record Piece(Block block, ByteBuffer data) implements PeerMessage {}

    /** @param id 0 for the extension handshake, else the number that the receiver gave the extension */
    record Extended(int id, byte[] payload) implements PeerMessage {}

    /**
     * Neighbouring hashes of one layer of a file's tree.
     *
     * @param layer 0 for the hashes of blocks, and one more for each step towards the root
     * @param proofLayers how many layers above it the proof reaches
     */
    record HashRange(Hash256 root, int layer, int index, int count, int proofLayers) {
        /** libtorrent's bound; BEP 52 recommends 512. */
        public static final int MAX_COUNT = 8192;

        public HashRange {
            Bounds.requireRange("layer", layer, 0, 63);
            Bounds.requireRange("hash index", index, 0, Integer.MAX_VALUE - MAX_COUNT);
            Bounds.requireRange("hash count", count, 1, MAX_COUNT);
            Bounds.requireRange("proof layers", proofLayers, 0, 63);
        }
    }

    record HashRequest(HashRange range) implements PeerMessage {}

    /** @param hashes those of the range, then the uncles of the proof */
    record Hashes(HashRange range, byte[] hashes) implements PeerMessage {}

    record HashReject(HashRange range) implements PeerMessage {}

    /** A message that a peer may ignore, such as a DHT port, a suggestion, or one of a later extension. */
    record Other(int id) implements PeerMessage {}
}
