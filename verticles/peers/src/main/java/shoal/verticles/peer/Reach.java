package shoal.verticles.peer;

import java.net.InetAddress;
import shoal.codec.base.Endpoint;

/** Tells addresses of the internet from those of a home. */
public final class Reach {
    private Reach() {}

    /** A host name counts as public, since somebody chose it to be told. */
    public static boolean isPublic(Endpoint address) {
        InetAddress literal;
        try {
            literal = InetAddress.ofLiteral(address.host());
        } catch (IllegalArgumentException name) {
            return !address.host().equals("localhost");
        }
        byte[] bytes = literal.getAddress();
        boolean ofCarrier = bytes.length == 4 && bytes[0] == 100 && (bytes[1] & 0xc0) == 64; // RFC 6598
        boolean uniqueLocal = bytes.length == 16 && (bytes[0] & 0xfe) == 0xfc; // RFC 4193
        return !(literal.isLoopbackAddress()
                || literal.isSiteLocalAddress()
                || literal.isLinkLocalAddress()
                || literal.isAnyLocalAddress()
                || ofCarrier
                || uniqueLocal);
    }
}
