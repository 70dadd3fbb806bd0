package shoal.core.tracker;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;

/** The query of an HTTP announce or scrape (BEP 3, BEP 48). Its values are bytes, which the usual decoders would read as UTF-8. */
public final class TrackerQuery {
    private final Map<String, List<String>> values = new HashMap<>();

    /** @param raw what follows the question mark, still escaped */
    public TrackerQuery(String raw) {
        for (String pair : raw.split("&", -1)) {
            int equals = pair.indexOf('=');
            if (equals > 0) {
                values.computeIfAbsent(pair.substring(0, equals), _ -> new ArrayList<>())
                        .add(pair.substring(equals + 1));
            }
        }
    }

    /** The first value, one character a byte; empty if there is none. @throws MalformedException for a wrong escape */
    public String text(String key) {
        return unescape(key, values.getOrDefault(key, List.of("")).getFirst());
    }

    /** @throws MalformedException if it is missing or does not have 20 bytes */
    public Hash160 id(String key) {
        return id(key, text(key));
    }

    /** @throws MalformedException if one does not have 20 bytes */
    public List<Hash160> ids(String key) {
        return values.getOrDefault(key, List.of()).stream()
                .map(each -> id(key, unescape(key, each)))
                .toList();
    }

    private static Hash160 id(String key, String bytes) {
        if (bytes.length() != Hash160.SIZE_BYTES) {
            throw new MalformedException(key + (bytes.isEmpty() ? " is missing" : " has " + bytes.length() + " bytes")
                    + "; send 20 bytes, percent-encoded");
        }
        return Hash160.ofLatin1(bytes);
    }

    /** Values beyond 63 bits become the largest one, since clients send 2^64 - 1 for "unknown". @throws MalformedException for no number */
    public long number(String key, long absent) {
        String digits = text(key);
        if (digits.isEmpty()) {
            return absent;
        }
        if (!digits.matches("-?\\d{1,20}")) {
            throw new MalformedException(key + " is '" + digits + "', which is no whole number");
        }
        return (long) Double.parseDouble(digits);
    }

    private static String unescape(String key, String value) {
        var bytes = new StringBuilder();
        for (int at = 0; at < value.length(); at++) {
            char c = value.charAt(at);
            if (c != '%') {
                bytes.append(c == '+' ? ' ' : c);
            } else if (at + 2 < value.length()
                    && HexFormat.isHexDigit(value.charAt(at + 1))
                    && HexFormat.isHexDigit(value.charAt(at + 2))) {
                bytes.append((char) HexFormat.fromHexDigits(value, at + 1, at + 3));
                at += 2;
            } else {
                throw new MalformedException(key + " has a % without two hexadecimal digits behind it");
            }
        }
        return bytes.toString();
    }

    /** Percent-encodes bytes that are held as one character each. */
    static String escape(String latin1) {
        var text = new StringBuilder();
        for (char c : latin1.toCharArray()) {
            if (c < 128 && Character.isLetterOrDigit(c) || "-._~".indexOf(c) >= 0) {
                text.append(c);
            } else {
                text.append('%').append(HexFormat.of().withUpperCase().toHexDigits((byte) c));
            }
        }
        return text.toString();
    }
}
