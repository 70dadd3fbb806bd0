package shoal.core.mainline;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PeerAddress;
import shoal.codec.metainfo.Bencode;

/** The DHT's messages (BEP 5): one bencoded dictionary in a datagram. */
sealed interface Krpc {
    int MAX_BYTES = 2_048;
    int MAX_TRANSACTION_BYTES = 16;

    String transaction();

    /** @param readOnly whether the sender answers no queries (BEP 43) */
    record Query(String transaction, String method, Bencode.Dict arguments, boolean readOnly) implements Krpc {}

    /** @param observed the requester's address as the responder sees it (BEP 42) */
    record Reply(
            String transaction,
            Bencode.Dict values,
            @Nullable PeerAddress observed) implements Krpc {}

    record Failure(String transaction, long code, String message) implements Krpc {}

    /** A query that is answered with an error code of BEP 5 or BEP 44. */
    final class RefusedException extends RuntimeException {
        private static final long serialVersionUID = 1L;

        final int code;

        RefusedException(int code, String message) {
            super(message, null, false, false);
            this.code = code;
        }
    }

    /** @throws MalformedException if it is no message that could be answered */
    static Krpc parse(byte[] datagram) {
        if (datagram.length > MAX_BYTES
                || !(Bencode.parsePrefix(datagram, 0).value() instanceof Bencode.Dict message)) {
            throw new MalformedException("a DHT message is a dictionary of at most " + MAX_BYTES + " bytes");
        }
        String transaction = message.requiredBytes("t").latin1();
        if (transaction.length() > MAX_TRANSACTION_BYTES) {
            throw new MalformedException("a transaction id has more than " + MAX_TRANSACTION_BYTES + " bytes");
        }
        String ip = text(message, "ip");
        return switch (text(message, "y")) {
            case "q" -> new Query(transaction, text(message, "q"), message.requiredDict("a"), isSet(message, "ro"));
            case "r" ->
                new Reply(
                        transaction,
                        message.requiredDict("r"),
                        ip.length() == PeerAddress.V4_BYTES || ip.length() == PeerAddress.V6_BYTES
                                ? new PeerAddress(ip)
                                : null);
            case "e" ->
                message.get("e") instanceof Bencode.Items(List<Bencode> parts)
                                && parts.size() >= 2
                                && parts.get(0) instanceof Bencode.Int(long code)
                                && parts.get(1) instanceof Bencode.Bytes(String words)
                        ? new Failure(transaction, code, words)
                        : new Failure(transaction, 201, "");
            default -> throw new MalformedException("'y' is none of q, r and e");
        };
    }

    default byte[] encode() {
        var message = new HashMap<String, Bencode>(Map.of("t", new Bencode.Bytes(transaction())));
        switch (this) {
            case Query query -> {
                message.putAll(Map.of(
                        "y", new Bencode.Bytes("q"), "q", new Bencode.Bytes(query.method), "a", query.arguments));
                if (query.readOnly) {
                    message.put("ro", new Bencode.Int(1));
                }
            }
            case Reply reply -> {
                message.putAll(Map.of("y", new Bencode.Bytes("r"), "r", reply.values));
                if (reply.observed != null) {
                    message.put("ip", new Bencode.Bytes(reply.observed.compact()));
                }
            }
            case Failure failure ->
                message.putAll(Map.of(
                        "y",
                        new Bencode.Bytes("e"),
                        "e",
                        new Bencode.Items(List.of(new Bencode.Int(failure.code), new Bencode.Bytes(failure.message)))));
        }
        return Bencode.Dict.of(message).encode();
    }

    /** Empty if the key has no string. */
    static String text(Bencode.Dict from, String key) {
        return from.get(key) instanceof Bencode.Bytes(String latin1) ? latin1 : "";
    }

    /** The strings in a key's list. */
    static List<String> texts(Bencode.Dict from, String key) {
        return from.get(key) instanceof Bencode.Items(List<Bencode> items)
                ? items.stream()
                        .map(item -> item instanceof Bencode.Bytes(String latin1) ? latin1 : "")
                        .toList()
                : List.of();
    }

    static Bencode list(List<String> texts) {
        return new Bencode.Items(texts.stream().<Bencode>map(Bencode.Bytes::new).toList());
    }

    static boolean isSet(Bencode.Dict from, String key) {
        return from.get(key) instanceof Bencode.Int(long value) && value != 0;
    }

    /** @throws MalformedException if the key does not have 20 bytes */
    static Hash160 id(Bencode.Dict from, String key) {
        String bytes = text(from, key);
        if (bytes.length() != Hash160.SIZE_BYTES) {
            throw new MalformedException("'" + key + "' must have 20 bytes");
        }
        return Hash160.ofLatin1(bytes);
    }

    static Bencode bytes(Hash160 id) {
        return new Bencode.Bytes(id.toLatin1());
    }

    static String nodesKey(boolean v6) {
        return v6 ? "nodes6" : "nodes";
    }
}
