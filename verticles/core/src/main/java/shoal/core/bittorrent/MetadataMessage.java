package shoal.core.bittorrent;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Bencode;
import shoal.codec.metainfo.TorrentInfo;

/** A message of {@code ut_metadata} (BEP 9), by which the info dictionary travels in pieces of 16 KiB. */
public record MetadataMessage(Kind kind, int piece, int totalSize, byte[] data) {
    public static final int PIECE_BYTES = 16_384;

    /** The first three stand in the order of their numbers on the wire. */
    public enum Kind {
        REQUEST,
        DATA,
        REJECT,
        UNKNOWN
    }

    public static MetadataMessage request(int piece) {
        return new MetadataMessage(Kind.REQUEST, piece, 0, new byte[0]);
    }

    /** The answer to a request. @param info null while it is not known here */
    public static MetadataMessage answer(int piece, @Nullable TorrentInfo info) {
        ByteBuffer all = info == null ? ByteBuffer.allocate(0) : info.bytes();
        long offset = (long) piece * PIECE_BYTES;
        if (offset >= all.remaining()) {
            return new MetadataMessage(Kind.REJECT, piece, 0, new byte[0]);
        }
        var data = new byte[(int) Math.min(PIECE_BYTES, all.remaining() - offset)];
        all.get((int) offset, data);
        return new MetadataMessage(Kind.DATA, piece, all.remaining(), data);
    }

    /** @throws MalformedException with what is wrong */
    public static MetadataMessage parse(byte[] payload) {
        Bencode.Prefix head = Bencode.parsePrefix(payload, 0);
        if (!(head.value() instanceof Bencode.Dict said)) {
            throw new MalformedException("a ut_metadata message is no dictionary");
        }
        Kind kind =
                Kind.values()[(int) Math.min(said.requiredInt("msg_type", 0, Long.MAX_VALUE), Kind.UNKNOWN.ordinal())];
        int piece = kind == Kind.UNKNOWN ? 0 : (int) said.requiredInt("piece", 0, Integer.MAX_VALUE);
        // The extension handshake has said the size already.
        return new MetadataMessage(kind, piece, 0, Arrays.copyOfRange(payload, head.end(), payload.length));
    }

    /** @param id the receiver's number for the extension */
    public PeerMessage toMessage(int id) {
        var said = new HashMap<String, Bencode>(
                Map.of("msg_type", new Bencode.Int(kind.ordinal()), "piece", new Bencode.Int(piece)));
        if (kind == Kind.DATA) {
            said.put("total_size", new Bencode.Int(totalSize));
        }
        return new PeerMessage.Extended(
                id,
                new ByteWriter()
                        .putBytes(Bencode.Dict.of(said).encode())
                        .putBytes(data)
                        .toBytes());
    }
}
