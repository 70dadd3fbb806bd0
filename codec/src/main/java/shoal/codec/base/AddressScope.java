package shoal.codec.base;

/** Where an IP address is valid, after IANA's registries of special addresses (RFC 6890). */
public enum AddressScope {
    LOOPBACK,
    LINK_LOCAL,
    /** A home's or a company's (RFC 1918, RFC 4193). */
    PRIVATE,
    /** Inside a carrier's NAT or a VPN (RFC 6598, RFC 7335). */
    SHARED,
    PUBLIC,
    /** No one machine has it: it is unspecified, multicast, reserved, or an IPv4 address in IPv6 form. */
    NONE;

    /** @param ip 4 or 16 bytes */
    public static AddressScope of(byte[] ip) {
        int first = (ip[0] & 0xff) << 8 | ip[1] & 0xff;
        return ip.length == 4 ? ofV4(first, (ip[2] & 0xff) << 8 | ip[3] & 0xff) : ofV6(first, ip);
    }

    private static AddressScope ofV4(int first, int second) {
        int top = first >> 8;
        if (top == 0 || top >= 224) {
            return NONE;
        } else if (top == 127) {
            return LOOPBACK;
        } else if (first == 0xa9fe) { // 169.254.0.0/16
            return LINK_LOCAL;
        } else if (top == 10 || first >> 4 == 0xac1 || first == 0xc0a8) { // and 172.16.0.0/12, 192.168.0.0/16
            return PRIVATE;
        }
        // 100.64.0.0/10 and 192.0.0.0/29
        return first >> 6 == 0x6440 >> 6 || first == 0xc000 && second < 8 ? SHARED : PUBLIC;
    }

    private static AddressScope ofV6(int first, byte[] ip) {
        if (first >> 8 == 0) {
            int zeros = 0;
            while (zeros < ip.length && ip[zeros] == 0) {
                zeros++;
            }
            return zeros == 15 && ip[15] == 1 ? LOOPBACK : NONE;
        } else if (first >> 8 == 0xff) {
            return NONE;
        } else if (first >> 6 == 0xfe80 >> 6) {
            return LINK_LOCAL;
        }
        return first >> 9 == 0xfc00 >> 9 || first >> 6 == 0xfec0 >> 6 ? PRIVATE : PUBLIC;
    }

    /** Whether a machine can have it, but the internet does not reach it. */
    public boolean isLocal() {
        return this != PUBLIC && this != NONE;
    }
}
