package shoal.codec.wire;

import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The versions of the wire protocol, newest first, which is the order in which they are offered. */
public enum Protocol {
    /** A frame may end with fields that the reader does not know, and skips. */
    V2("shoal/2", 4096),
    V1("shoal/1", 0);

    public static final Protocol NEWEST = V2;

    private final String alpn;
    private final int laterFieldBytes;

    Protocol(String alpn, int laterFieldBytes) {
        this.alpn = alpn;
        this.laterFieldBytes = laterFieldBytes;
    }

    /** The name in TLS's application-layer protocol negotiation. */
    public String alpn() {
        return alpn;
    }

    /** How far a payload may exceed its type's bound for the sake of later fields. */
    int laterFieldBytes() {
        return laterFieldBytes;
    }

    public boolean allowsLaterFields() {
        return laterFieldBytes > 0;
    }

    public static Optional<Protocol> ofAlpn(@Nullable String alpn) {
        return Stream.of(values()).filter(each -> each.alpn.equals(alpn)).findFirst();
    }

    /** What a peer offers whose newest version has this name: that version and all older ones. */
    public static List<String> offer(String newest) {
        return ofAlpn(newest)
                .map(first -> Stream.of(values())
                        .skip(first.ordinal())
                        .map(Protocol::alpn)
                        .toList())
                .orElse(List.of(newest));
    }
}
