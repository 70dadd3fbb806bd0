package shoal.core.bittorrent;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.BitSet;
import java.util.List;
import shoal.codec.base.ByteWriter;
import shoal.core.bittorrent.PeerMessage.Block;
import shoal.core.bittorrent.PeerMessage.HashRange;
import shoal.core.swarm.Bitfield;

/** Writes the messages of the peer wire. */
public final class PeerEncoder {
    /** Length, id, piece and offset. */
    public static final int PIECE_HEAD_BYTES = 13;

    static final byte[] PROTOCOL = "\u0013BitTorrent protocol".getBytes(StandardCharsets.ISO_8859_1);
    static final long EXTENDED_BIT = 1L << 20;
    static final long FAST_BIT = 0x04;
    static final long V2_BIT = 0x10;

    static final int HAVE = 4;
    static final int BITFIELD = 5;
    static final int REQUEST = 6;
    static final int PIECE = 7;
    static final int CANCEL = 8;
    static final int REJECT = 16;
    static final int EXTENDED = 20;
    static final int HASH_REQUEST = 21;
    static final int HASHES = 22;
    static final int HASH_REJECT = 23;

    private PeerEncoder() {}

    public static ByteBuffer encode(List<? extends PeerMessage> messages) {
        var out = new ByteWriter();
        messages.forEach(message -> write(message, out));
        return out.asBuffer();
    }

    /** Writes what goes before a block's bytes, so that these need no buffer of their own. */
    public static void putPieceHead(Block block, ByteBuffer out) {
        out.putInt(9 + block.size()).put((byte) PIECE).putInt(block.piece()).putInt(block.offset());
    }

    /** Appends the message, and returns out. */
    public static ByteWriter write(PeerMessage message, ByteWriter out) {
        return switch (message) {
            case PeerMessage.Handshake hello ->
                out.putBytes(PROTOCOL)
                        .putLong((hello.extended() ? EXTENDED_BIT : 0)
                                | (hello.fast() ? FAST_BIT : 0)
                                | (hello.v2() ? V2_BIT : 0))
                        .putBytes(hello.infoHash().toBytes())
                        .putBytes(hello.peerId().toBytes());
            case PeerMessage.Signal signal ->
                signal == PeerMessage.Signal.KEEP_ALIVE ? out.putInt(0) : head(signal.id, 0, out);
            case PeerMessage.Have(int piece) -> head(HAVE, 4, out).putInt(piece);
            case PeerMessage.Holds(BitSet pieces, int size) ->
                head(BITFIELD, Math.ceilDiv(size, 8), out)
                        .putBytes(Bitfield.of(pieces, size).toBytes());
            case PeerMessage.Request(Block block) -> block(REQUEST, block, out);
            case PeerMessage.Cancel(Block block) -> block(CANCEL, block, out);
            case PeerMessage.Reject(Block block) -> block(REJECT, block, out);
            case PeerMessage.Piece(Block block, ByteBuffer data) ->
                head(PIECE, 8 + block.size(), out)
                        .putInt(block.piece())
                        .putInt(block.offset())
                        .putBytes(data.duplicate());
            case PeerMessage.Extended(int id, byte[] payload) ->
                head(EXTENDED, 1 + payload.length, out).putByte(id).putBytes(payload);
            case PeerMessage.HashRequest(HashRange range) -> hashes(HASH_REQUEST, range, new byte[0], out);
            case PeerMessage.Hashes(HashRange range, byte[] hashes) -> hashes(HASHES, range, hashes, out);
            case PeerMessage.HashReject(HashRange range) -> hashes(HASH_REJECT, range, new byte[0], out);
            case PeerMessage.Other(int id) -> head(id, 0, out);
        };
    }

    private static ByteWriter head(int id, int bodySize, ByteWriter out) {
        return out.putInt(1 + bodySize).putByte(id);
    }

    private static ByteWriter block(int id, Block block, ByteWriter out) {
        return head(id, 12, out).putInt(block.piece()).putInt(block.offset()).putInt(block.size());
    }

    private static ByteWriter hashes(int id, HashRange range, byte[] hashes, ByteWriter out) {
        return head(id, 48 + hashes.length, out)
                .putHash(range.root())
                .putInt(range.layer())
                .putInt(range.index())
                .putInt(range.count())
                .putInt(range.proofLayers())
                .putBytes(hashes);
    }
}
