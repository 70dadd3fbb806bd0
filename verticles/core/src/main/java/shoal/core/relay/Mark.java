package shoal.core.relay;

import java.nio.ByteBuffer;
import java.util.Locale;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

/** The ten bytes by which a datagram names a process. They only route; TLS authenticates the peer. */
public record Mark(long high, short low) {
    public static final int SIZE_BYTES = 10;

    /** @param idPrefix the beginning of a node id, at least {@link #SIZE_BYTES} bytes */
    public static Mark of(byte[] idPrefix) {
        Bounds.requireRange("bytes of a node id", idPrefix.length, SIZE_BYTES, Hash256.SIZE_BYTES);
        ByteBuffer bytes = ByteBuffer.wrap(idPrefix);
        return new Mark(bytes.getLong(), bytes.getShort());
    }

    /** Without a salt the mark begins the id. No salt gives a process the mark of another id. */
    public static Mark of(NodeId id, Hash256 salt) {
        byte[] bytes = id.hash().toBytes();
        return of(
                salt.equals(Hash256.ZERO)
                        ? bytes
                        : Hash256.sha256(bytes, salt.toBytes()).toBytes());
    }

    /** The first eight digits, as logs show a node id. */
    @Override
    public String toString() {
        return String.format(Locale.ROOT, "%08x", high >>> Integer.SIZE);
    }
}
