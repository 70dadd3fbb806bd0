package shoal.core.mainline;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;
import shoal.codec.base.SignatureScheme;
import shoal.codec.metainfo.Bencode;

/**
 * The immutable and the signed items that others have put here (BEP 44). When it is full, the oldest item is evicted.
 */
final class ItemStore {
    static final int MAX_ITEMS = 700;

    private static final int MAX_VALUE_BYTES = 1_000;
    private static final int MAX_SALT_BYTES = 64;
    private static final int KEY_BYTES = 32;
    private static final long LIFE_NANOS = 7_200_000_000_000L;

    /** What stands before a raw Ed25519 key in X.509's form (RFC 8410). */
    private static final String X509_PREFIX = "302a300506032b6570032100";

    /** @param value encoded, which takes a fraction of a parsed tree's memory @param key empty for an immutable item */
    private record Item(String value, String key, String signature, long sequence, long untilNanos) {}

    private final LinkedHashMap<Hash160, Item> items = new LinkedHashMap<>();

    /** The entries for the answer to {@code get}. */
    Map<String, Bencode> get(Hash160 target, Bencode.Dict arguments, long nowNanos) {
        Item item = live(target, nowNanos);
        if (item == null) {
            return Map.of();
        }
        Bencode value = Bencode.parse(bytes(item.value));
        if (item.key.isEmpty()) {
            return Map.of("v", value);
        }
        var sequence = new Bencode.Int(item.sequence);
        return arguments.get("seq") instanceof Bencode.Int(long known) && known >= item.sequence
                ? Map.of("seq", sequence)
                : Map.of(
                        "v",
                        value,
                        "k",
                        new Bencode.Bytes(item.key),
                        "sig",
                        new Bencode.Bytes(item.signature),
                        "seq",
                        sequence);
    }

    /** @throws Krpc.RefusedException with the BEP's code */
    void put(Bencode.Dict arguments, long nowNanos) {
        Bencode parsed = arguments.get("v");
        if (parsed == null) {
            throw new MalformedException("'v' is missing");
        }
        String value = Bencode.Bytes.of(parsed.encode()).latin1();
        if (value.length() > MAX_VALUE_BYTES) {
            throw new Krpc.RefusedException(205, "'v' has more than " + MAX_VALUE_BYTES + " bytes");
        }
        if (arguments.get("k") == null) {
            items.putLast(Hash160.sha1(bytes(value)), new Item(value, "", "", 0, nowNanos + LIFE_NANOS));
        } else {
            putSigned(arguments, value, nowNanos);
        }
        if (items.size() > MAX_ITEMS) {
            items.pollFirstEntry();
        }
    }

    private void putSigned(Bencode.Dict arguments, String value, long nowNanos) {
        String salt = Krpc.text(arguments, "salt");
        if (salt.length() > MAX_SALT_BYTES) {
            throw new Krpc.RefusedException(207, "'salt' has more than " + MAX_SALT_BYTES + " bytes");
        }
        var item = new Item(
                value,
                Krpc.text(arguments, "k"),
                Krpc.text(arguments, "sig"),
                arguments.requiredInt("seq", 0, Long.MAX_VALUE),
                nowNanos + LIFE_NANOS);
        if (!isSigned(item, salt)) {
            throw new Krpc.RefusedException(206, "the signature is wrong");
        }
        Hash160 target = Hash160.sha1(bytes(item.key + salt));
        Item earlier = live(target, nowNanos);
        if (earlier != null && !earlier.key.isEmpty()) {
            if (arguments.get("cas") instanceof Bencode.Int(long expected) && expected != earlier.sequence) {
                throw new Krpc.RefusedException(301, "'cas' is not the stored sequence number");
            }
            if (item.sequence < earlier.sequence || item.sequence == earlier.sequence && !value.equals(earlier.value)) {
                throw new Krpc.RefusedException(302, "'seq' is not above the stored one");
            }
        }
        items.putLast(target, item);
    }

    private static boolean isSigned(Item item, String salt) {
        String signed = (salt.isEmpty() ? "" : "4:salt" + salt.length() + ":" + salt) + "3:seqi" + item.sequence
                + "e1:v" + item.value;
        byte[] x509 = new ByteWriter()
                .putBytes(HexFormat.of().parseHex(X509_PREFIX))
                .putBytes(bytes(item.key))
                .toBytes();
        return item.key.length() == KEY_BYTES
                && item.signature.length() == 2 * KEY_BYTES
                && SignatureScheme.ED25519.verifies(x509, bytes(signed), bytes(item.signature));
    }

    private @Nullable Item live(Hash160 target, long nowNanos) {
        Item item = items.get(target);
        return item != null && item.untilNanos > nowNanos ? item : null;
    }

    private static byte[] bytes(String latin1) {
        return latin1.getBytes(StandardCharsets.ISO_8859_1);
    }
}
