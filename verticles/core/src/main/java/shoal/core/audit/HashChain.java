package shoal.core.audit;

import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.List;
import shoal.codec.base.Hash256;

/** SHA-256 chains over rows: each link is the hash of the link before it and one row. The empty chain is all zeros. */
public final class HashChain {
    public static final Hash256 EMPTY = Hash256.ZERO;

    private HashChain() {}

    /** The row's position stays where it is. */
    public static Hash256 next(Hash256 before, ByteBuffer row) {
        MessageDigest digest = Hash256.sha256Digest();
        digest.update(before.toBytes());
        digest.update(row.duplicate());
        return Hash256.of(digest.digest());
    }

    /** Adds all rows that remain in the buffer. */
    public static Hash256 extend(Hash256 before, ByteBuffer rows, int rowBytes) {
        Hash256 chain = before;
        for (int at = rows.position(); at < rows.limit(); at += rowBytes) {
            chain = next(chain, rows.slice(at, rowBytes));
        }
        return chain;
    }

    public static Hash256 ofTokens(List<Integer> tokens) {
        return extend(EMPTY, rows(tokens), Integer.BYTES);
    }

    /** A token's row is its id in four bytes, big-endian. */
    public static ByteBuffer rows(List<Integer> tokens) {
        ByteBuffer rows = ByteBuffer.allocate(Integer.BYTES * tokens.size());
        tokens.forEach(rows::putInt);
        return rows.flip();
    }
}
