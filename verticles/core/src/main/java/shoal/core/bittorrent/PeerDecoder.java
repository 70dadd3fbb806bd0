package shoal.core.bittorrent;

import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.function.Consumer;
import java.util.stream.Stream;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.core.bittorrent.PeerMessage.Block;
import shoal.core.bittorrent.PeerMessage.HashRange;
import shoal.core.swarm.Bitfield;

/** Cuts one direction of a peer wire into messages, however its bytes arrive. Only a message that spans two reads is copied. */
public final class PeerDecoder {
    /** The bitfield of the most pieces is the longest message. */
    public static final int MAX_MESSAGE_BYTES = 1 + PeerMessage.MAX_PIECES / 8;

    private static final int HANDSHAKE_BYTES = 68;

    private ByteBuffer begun = ByteBuffer.allocate(HANDSHAKE_BYTES);
    private boolean greeted;

    /**
     * Takes all that remains of bytes, and passes on each complete message.
     *
     * @throws MalformedException if they are no peer wire; the decoder is of no further use then
     */
    public void feed(ByteBuffer bytes, Consumer<PeerMessage> handler) {
        while (bytes.hasRemaining()) {
            if (begun.position() == 0) {
                int size = sizeOfNext(bytes);
                if (size <= bytes.remaining()) {
                    ByteBuffer message = bytes.slice(bytes.position(), size);
                    bytes.position(bytes.position() + size);
                    handler.accept(decode(message));
                    continue;
                }
            }
            int size = sizeOfNext(begun.slice(0, begun.position()));
            int taken = Math.min(size - begun.position(), bytes.remaining());
            if (begun.remaining() < taken) { // It grows with the bytes that come, not with the length that they claim.
                begun = ByteBuffer.allocate(Math.min(size, 2 * (begun.position() + taken)))
                        .put(begun.flip());
            }
            begun.put(bytes.slice(bytes.position(), taken));
            bytes.position(bytes.position() + taken);
            ByteBuffer gathered = begun.slice(0, begun.position());
            if (sizeOfNext(gathered) == gathered.remaining()) {
                begun.clear();
                handler.accept(decode(gathered));
            }
        }
    }

    /** The size of the message that begins here, or of its length field while that is not whole. */
    private int sizeOfNext(ByteBuffer start) {
        if (!greeted) {
            for (int i = 0; i < Math.min(start.remaining(), PeerEncoder.PROTOCOL.length); i++) {
                if (start.get(start.position() + i) != PeerEncoder.PROTOCOL[i]) {
                    throw new MalformedException("it does not begin with BitTorrent's plain handshake");
                }
            }
            return HANDSHAKE_BYTES;
        }
        if (start.remaining() < Integer.BYTES) {
            return Integer.BYTES;
        }
        long length = Integer.toUnsignedLong(start.getInt(start.position()));
        if (length > MAX_MESSAGE_BYTES) {
            throw new MalformedException("a message has " + length + " bytes, allowed 0.." + MAX_MESSAGE_BYTES);
        }
        return Integer.BYTES + (int) length;
    }

    private PeerMessage decode(ByteBuffer message) {
        if (!greeted) {
            greeted = true;
            long reserved = message.position(PeerEncoder.PROTOCOL.length).getLong();
            byte[] ids = rest(message);
            return new PeerMessage.Handshake(
                    (reserved & PeerEncoder.EXTENDED_BIT) != 0,
                    (reserved & PeerEncoder.FAST_BIT) != 0,
                    (reserved & PeerEncoder.V2_BIT) != 0,
                    Hash160.of(ids, 0),
                    Hash160.of(ids, Hash160.SIZE_BYTES));
        }
        if (message.getInt() == 0) {
            return PeerMessage.Signal.KEEP_ALIVE;
        }
        int id = message.get() & 0xff;
        try {
            return body(id, message);
        } catch (BufferUnderflowException cut) {
            throw new MalformedException("message " + id + " is too short", cut);
        } catch (IllegalArgumentException outOfBounds) {
            throw new MalformedException("message " + id + ": " + outOfBounds.getMessage(), outOfBounds);
        }
    }

    private static PeerMessage body(int id, ByteBuffer body) {
        return switch (id) {
            case PeerEncoder.PIECE ->
                new PeerMessage.Piece(new Block(body.getInt(), body.getInt(), body.remaining()), body.slice());
            case PeerEncoder.HAVE -> new PeerMessage.Have(body.getInt());
            case PeerEncoder.BITFIELD -> holds(rest(body));
            case PeerEncoder.REQUEST -> new PeerMessage.Request(block(body));
            case PeerEncoder.CANCEL -> new PeerMessage.Cancel(block(body));
            case PeerEncoder.REJECT -> new PeerMessage.Reject(block(body));
            case PeerEncoder.EXTENDED -> new PeerMessage.Extended(body.get() & 0xff, rest(body));
            case PeerEncoder.HASH_REQUEST -> new PeerMessage.HashRequest(range(body));
            case PeerEncoder.HASHES -> new PeerMessage.Hashes(range(body), rest(body));
            case PeerEncoder.HASH_REJECT -> new PeerMessage.HashReject(range(body));
            default ->
                Stream.of(PeerMessage.Signal.values())
                        .filter(signal -> signal.id == id)
                        .<PeerMessage>map(signal -> signal)
                        .findFirst()
                        .orElse(new PeerMessage.Other(id));
        };
    }

    private static PeerMessage holds(byte[] bits) {
        return new PeerMessage.Holds(
                bits.length == 0
                        ? new BitSet()
                        : Bitfield.parse(bits, 8 * bits.length).toBitSet(),
                8 * bits.length);
    }

    private static Block block(ByteBuffer body) {
        return new Block(body.getInt(), body.getInt(), body.getInt());
    }

    private static HashRange range(ByteBuffer body) {
        var root = new byte[Hash256.SIZE_BYTES];
        body.get(root);
        return new HashRange(Hash256.of(root), body.getInt(), body.getInt(), body.getInt(), body.getInt());
    }

    private static byte[] rest(ByteBuffer body) {
        var bytes = new byte[body.remaining()];
        body.get(bytes);
        return bytes;
    }
}
