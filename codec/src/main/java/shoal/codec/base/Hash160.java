package shoal.codec.base;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.HexFormat;
import org.jspecify.annotations.Nullable;

/**
 * Twenty bytes as classic BitTorrent uses them: a SHA-1 info-hash, a truncated v2 info-hash, a peer id or a DHT node
 * id. Instances are immutable.
 */
public final class Hash160 implements Comparable<Hash160> {
    public static final int SIZE_BYTES = 20;

    private final byte[] bytes;

    private Hash160(byte[] bytes) {
        this.bytes = bytes;
    }

    /** Copies 20 bytes from offset. @throws MalformedException if there are fewer */
    public static Hash160 of(byte[] bytes, int offset) {
        if (offset < 0 || bytes.length - offset < SIZE_BYTES) {
            throw new MalformedException("an id has 20 bytes, found " + (bytes.length - offset));
        }
        return new Hash160(Arrays.copyOfRange(bytes, offset, offset + SIZE_BYTES));
    }

    /** Reads one character for each byte, as in bencoded strings and WebTorrent's JSON. @throws MalformedException otherwise */
    public static Hash160 ofLatin1(String text) {
        if (text.length() != SIZE_BYTES || text.chars().anyMatch(c -> c > 0xff)) {
            throw new MalformedException(
                    "an id has 20 characters of U+0000 to U+00FF, found " + text.length() + " characters");
        }
        return new Hash160(text.getBytes(StandardCharsets.ISO_8859_1));
    }

    /** Reads 40 hexadecimal digits. @throws MalformedException otherwise */
    public static Hash160 parse(String hex) {
        if (!hex.matches("\\p{XDigit}{40}")) {
            throw new MalformedException("a v1 info-hash has 40 hexadecimal digits, found " + hex.length()
                    + " characters. Copy the whole link or hash.");
        }
        return new Hash160(HexFormat.of().parseHex(hex));
    }

    /** A v2 info-hash as handshakes, trackers and the DHT carry it (BEP 52). */
    public static Hash160 truncated(Hash256 hash) {
        return of(hash.toBytes(), 0);
    }

    public static Hash160 sha1(byte[] data) {
        return new Hash160(sha1Digest().digest(data));
    }

    public static MessageDigest sha1Digest() {
        try {
            return MessageDigest.getInstance("SHA-1");
        } catch (NoSuchAlgorithmException missing) {
            throw new IllegalStateException("this JDK has no SHA-1", missing);
        }
    }

    /** A copy of the 20 bytes. */
    public byte[] toBytes() {
        return bytes.clone();
    }

    /** One byte, as 0..255. */
    public int byteAt(int index) {
        return bytes[index] & 0xff;
    }

    public String toLatin1() {
        return new String(bytes, StandardCharsets.ISO_8859_1);
    }

    public String toHex() {
        return HexFormat.of().formatHex(bytes);
    }

    @Override
    public int compareTo(Hash160 other) {
        return Arrays.compareUnsigned(bytes, other.bytes);
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof Hash160 hash && Arrays.equals(bytes, hash.bytes);
    }

    @Override
    public int hashCode() {
        return Arrays.hashCode(bytes);
    }

    @Override
    public String toString() {
        return toHex();
    }
}
