package shoal.verticles.peer;

import java.net.InetAddress;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.AddressScope;
import shoal.codec.base.Endpoint;

/** Tells addresses of the internet from those of a home or of this machine. Nothing here asks a name server. */
public final class AddressScopes {
    private AddressScopes() {}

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
        AddressScope scope = AddressScope.of(host.getAddress());
        return scope.isLocal() && scope != AddressScope.SHARED;
    }

    /** A host name counts as public, since a user chose to advertise it. */
    public static boolean isPublic(Endpoint address) {
        InetAddress literal = literal(address);
        if (literal == null) {
            return !namesThisMachine(address);
        }
        return AddressScope.of(literal.getAddress()) == AddressScope.PUBLIC;
    }

    private static @Nullable InetAddress literal(Endpoint address) {
        try {
            return InetAddress.ofLiteral(address.host());
        } catch (IllegalArgumentException name) {
            return null;
        }
    }
}
