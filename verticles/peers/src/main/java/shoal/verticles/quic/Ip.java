package shoal.verticles.quic;

import java.net.Inet4Address;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.net.UnknownHostException;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;

/** Converts and classifies IP addresses. Nothing here asks a name server. */
final class Ip {
    private Ip() {}

    static Endpoint endpoint(InetSocketAddress address) {
        return new Endpoint(address.getAddress().getHostAddress(), address.getPort());
    }

    /** Null if the host is a name. */
    static @Nullable InetSocketAddress literal(Endpoint endpoint) {
        try {
            return new InetSocketAddress(InetAddress.ofLiteral(endpoint.host()), endpoint.port());
        } catch (IllegalArgumentException name) {
            return null;
        }
    }

    static InetSocketAddress of(byte[] host, int port) {
        try {
            return new InetSocketAddress(InetAddress.getByAddress(host), port);
        } catch (UnknownHostException wrongSize) {
            throw new IllegalArgumentException(wrongSize);
        }
    }

    /** Aliases lie in 240.0.0.0/8, which no network routes (RFC 1112, section 4), and have port 1. */
    static InetSocketAddress alias(int number) {
        return of(new byte[] {(byte) 240, (byte) (number >> 16), (byte) (number >> 8), (byte) number}, 1);
    }

    static boolean isAlias(InetSocketAddress address) {
        return address.getPort() == 1
                && address.getAddress() instanceof Inet4Address host
                && host.getAddress()[0] == (byte) 240;
    }

    /** The addresses of this machine's interfaces that others may reach, IPv4 first. A direct cable has link-local ones, of which IPv6's would need a zone. It blocks. */
    static List<InetAddress> ofThisMachine() throws SocketException {
        return NetworkInterface.networkInterfaces()
                .filter(Ip::isUp)
                .flatMap(NetworkInterface::inetAddresses)
                .filter(host ->
                        !host.isLoopbackAddress() && (host instanceof Inet4Address || !host.isLinkLocalAddress()))
                .map(host -> of(host.getAddress(), 0).getAddress()) // without the interface's name
                .sorted(Comparator.comparing(host -> host instanceof Inet6Address))
                .limit(Contact.MAX_ENDPOINTS)
                .toList();
    }

    private static boolean isUp(NetworkInterface each) {
        try {
            return each.isUp();
        } catch (SocketException removed) {
            return false;
        }
    }
}
