package shoal.verticles.lan;

import java.io.IOException;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.InterfaceAddress;
import java.net.NetworkInterface;
import java.net.UnknownHostException;
import java.nio.ByteBuffer;
import java.util.Optional;
import shoal.codec.base.Bounds;

/** An IPv4 network, such as 192.168.1.0/24. The bits of {@code network} beyond the prefix are cleared. */
public record Subnet(int network, int prefixLength) {
    public Subnet {
        Bounds.requireRange("prefix length", prefixLength, 0, 32);
        network &= mask(prefixLength);
    }

    public static Subnet of(InetAddress address, int prefixLength) {
        return new Subnet(bits(address), prefixLength);
    }

    /** The network of one of this machine's IPv4 addresses; empty for any other address. */
    public static Optional<Subnet> around(InetAddress own) throws IOException {
        NetworkInterface link = own instanceof Inet4Address ? NetworkInterface.getByInetAddress(own) : null;
        return link == null
                ? Optional.empty()
                : link.getInterfaceAddresses().stream()
                        .filter(each -> each.getAddress().equals(own))
                        .map(InterfaceAddress::getNetworkPrefixLength)
                        .map(length -> of(own, length))
                        .findFirst();
    }

    public boolean contains(InetAddress address) {
        return address instanceof Inet4Address && (bits(address) & mask(prefixLength)) == network;
    }

    InetAddress broadcast() {
        return ipv4(ByteBuffer.allocate(4).putInt(network | ~mask(prefixLength)).array());
    }

    @Override
    public String toString() {
        return ipv4(ByteBuffer.allocate(4).putInt(network).array()).getHostAddress() + "/" + prefixLength;
    }

    static InetAddress ipv4(byte[] four) {
        try {
            return InetAddress.getByAddress(four);
        } catch (UnknownHostException wrongLength) {
            throw new IllegalArgumentException(wrongLength);
        }
    }

    private static int bits(InetAddress address) {
        return ByteBuffer.wrap(address.getAddress()).getInt();
    }

    private static int mask(int prefixLength) {
        return (int) (-1L << (32 - prefixLength));
    }
}
