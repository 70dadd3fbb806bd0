package shoal.verticles.peer;

import java.net.InetAddress;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;

/** Tells addresses of the internet from those of a home or of this machine. Nothing here asks a name server. */
public final class Reach {
    private Reach() {}

    /** A host name is never taken for loopback, since it may lead anywhere. */
    public static boolean isLoopback(Endpoint address) {
        InetAddress literal = literal(address);
        return literal != null && literal.isLoopbackAddress();
    }

    /** As {@link #isLoopback}, for an address that the user wrote. */
    public static boolean namesThisMachine(Endpoint address) {
        return isLoopback(address) || address.host().equals("localhost");
    }

    /** Whether no router of the public net stands before the address. */
    public static boolean isPrivate(InetAddress host) {
        byte[] bytes = host.getAddress();
        boolean uniqueLocal = bytes.length == 16 && (bytes[0] & 0xfe) == 0xfc; // RFC 4193
        return host.isLoopbackAddress() || host.isSiteLocalAddress() || host.isLinkLocalAddress() || uniqueLocal;
    }

    /** A host name counts as public, since a user chose to advertise it. */
    public static boolean isPublic(Endpoint address) {
        InetAddress literal = literal(address);
        if (literal == null) {
            return !namesThisMachine(address);
        }
        byte[] bytes = literal.getAddress();
        boolean ofCarrier = bytes.length == 4 && bytes[0] == 100 && (bytes[1] & 0xc0) == 64; // RFC 6598
        return !(isPrivate(literal) || literal.isAnyLocalAddress() || ofCarrier);
    }

    private static @Nullable InetAddress literal(Endpoint address) {
        try {
            return InetAddress.ofLiteral(address.host());
        } catch (IllegalArgumentException name) {
            return null;
        }
    }
}
