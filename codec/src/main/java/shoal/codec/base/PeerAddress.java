package shoal.codec.base;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * An IP address and a port in BitTorrent's compact form (BEP 23 and BEP 7).
 *
 * @param compact 6 or 18 bytes, one character each
 */
public record PeerAddress(String compact) {
    public static final int V4_BYTES = 6;
    public static final int V6_BYTES = 18;

    public PeerAddress {
        if (compact.length() != V4_BYTES && compact.length() != V6_BYTES) {
            throw new MalformedException("a compact address has 6 or 18 bytes, found " + compact.length());
        }
    }

    /** @param ip 4 or 16 bytes */
    public static PeerAddress of(byte[] ip, int port) {
        return new PeerAddress(new String(ip, StandardCharsets.ISO_8859_1) + portBytes(port));
    }

    /**
     * Reads consecutive addresses.
     *
     * @throws MalformedException if the last one is cut off
     */
    public static List<PeerAddress> list(String latin1, int bytesEach) {
        if (latin1.length() % bytesEach != 0) {
            throw new MalformedException(
                    "a list of addresses has " + latin1.length() + " bytes, which is no multiple of " + bytesEach);
        }
        var all = new ArrayList<PeerAddress>();
        for (int at = 0; at < latin1.length(); at += bytesEach) {
            all.add(new PeerAddress(latin1.substring(at, at + bytesEach)));
        }
        return all;
    }

    private static String portBytes(int port) {
        Bounds.requireRange("port", port, 0, 65_535);
        return new String(new char[] {(char) (port >> 8), (char) (port & 0xff)});
    }

    public boolean isV6() {
        return compact.length() == V6_BYTES;
    }

    public byte[] ip() {
        return compact.substring(0, compact.length() - 2).getBytes(StandardCharsets.ISO_8859_1);
    }

    public int port() {
        return word(compact.length() - 2);
    }

    public PeerAddress withPort(int port) {
        return new PeerAddress(compact.substring(0, compact.length() - 2) + portBytes(port));
    }

    /** The key of limits per address. With IPv6 it is the /64 prefix, since one machine can use all addresses in it. */
    public String subscriber() {
        return compact.substring(0, isV6() ? 8 : 4);
    }

    public boolean isLoopback() {
        return AddressScope.of(ip()) == AddressScope.LOOPBACK;
    }

    /** Whether it is a loopback, private or link-local address, or one that carriers and VPNs use inside (RFC 6598). */
    public boolean isLocal() {
        return AddressScope.of(ip()).isLocal();
    }

    /** Whether another address may be learned from this one, or told to it. The internet must not steer a machine into its own network. */
    public boolean mayShare(PeerAddress other) {
        return other.isUnicast() && (other.isLoopback() ? isLoopback() : isLocal() || !other.isLocal());
    }

    /** Whether one machine can listen there: it has a port, and is not an unspecified, multicast, reserved or IPv4-mapped address. */
    public boolean isUnicast() {
        return port() != 0 && AddressScope.of(ip()) != AddressScope.NONE;
    }

    public String host() {
        return isV6()
                ? IntStream.range(0, 8)
                        .mapToObj(i -> Integer.toHexString(word(2 * i)))
                        .collect(Collectors.joining(":"))
                : compact.chars().limit(4).mapToObj(Integer::toString).collect(Collectors.joining("."));
    }

    public Endpoint toEndpoint() {
        return new Endpoint(host(), port());
    }

    private int word(int at) {
        return compact.charAt(at) << 8 | compact.charAt(at + 1);
    }

    @Override
    public String toString() {
        return toEndpoint().toString();
    }
}
