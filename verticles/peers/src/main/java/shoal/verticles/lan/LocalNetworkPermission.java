package shoal.verticles.lan;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.NoRouteToHostException;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.DatagramChannel;

/**
 * From version 15, macOS lets a program reach the local network only with its user's permission (Apple's TN3179). What Terminal and ssh start is
 * exempt, but only while the login lasts. Other terminals need the permission themselves, and so does a service. A refused packet fails at once, as if there were no route.
 */
public final class LocalNetworkPermission {
    public static final String REFUSED = "macOS does not let Shoal reach the local network";
    public static final String REMEDY =
            "Allow java, shoal or the terminal's app in System Settings > Privacy & Security > Local Network, then run: shoal restart";

    private static final int FIRST_VERSION = 15;
    private static final int DNS_HEADER_BYTES = 12;

    interface Probe {
        void send() throws IOException;
    }

    private LocalNetworkPermission() {}

    public static boolean isNeeded() {
        return isNeeded(System.getProperty("os.name", ""), System.getProperty("os.version", ""));
    }

    static boolean isNeeded(String system, String version) {
        String major = version.replaceFirst("\\..*", "");
        return system.startsWith("Mac") && major.matches("\\d{1,4}") && Integer.parseInt(major) >= FIRST_VERSION;
    }

    /** Where the permission is needed, this sends one packet, which also makes macOS ask its user. It blocks. */
    public static boolean isRefused() {
        return isNeeded()
                && Gateway.ownAddress()
                        .filter(own -> isRefused(() -> sendEmptyQuery(own)))
                        .isPresent();
    }

    static boolean isRefused(Probe probe) {
        try {
            probe.send();
            return false;
        } catch (IOException failure) {
            return failure instanceof NoRouteToHostException;
        }
    }

    /** The router may be exempt, and another host may be off. A multicast has a route wherever the interface is up. */
    private static void sendEmptyQuery(InetAddress own) throws IOException {
        if (NetworkInterface.getByInetAddress(own) instanceof NetworkInterface card) {
            try (var socket = DatagramChannel.open(StandardProtocolFamily.INET)) {
                socket.setOption(StandardSocketOptions.IP_MULTICAST_IF, card)
                        .send(
                                ByteBuffer.allocate(DNS_HEADER_BYTES),
                                new InetSocketAddress(InetAddress.ofLiteral("224.0.0.251"), 5353));
            }
        }
    }
}
