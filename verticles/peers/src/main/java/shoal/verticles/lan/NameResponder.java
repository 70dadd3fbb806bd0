package shoal.verticles.lan;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.SocketTimeoutException;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.DatagramChannel;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs {@link NameAnswers} on a thread for IPv4 and one for IPv6. jmDNS would rename a host whose name another machine has too. */
public final class NameResponder implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(NameResponder.class);
    private static final int MAX_PACKET_BYTES = 9_000;

    private final Names names;
    private final NetworkInterface card;
    private final List<DatagramChannel> channels = new ArrayList<>();

    /**
     * @param address of this machine, IPv4
     * @param number of this machine among those that share the name, from 1
     * @param own null, as {@code shared}, if it does not answer for one
     */
    public record Names(
            InetAddress address,
            int number,
            @Nullable String own,
            @Nullable String shared) {}

    /** It blocks. @throws IOException if multicast cannot be used at that address */
    public NameResponder(Names names) throws IOException {
        this.names = names;
        Subnet subnet = Subnet.around(names.address()).orElseThrow(() -> new IOException("the address is gone"));
        card = NetworkInterface.getByInetAddress(names.address());
        listen(StandardProtocolFamily.INET, NameAnswers.GROUP, subnet::contains);
        try {
            listen(
                    StandardProtocolFamily.INET6,
                    NameAnswers.GROUP_V6,
                    from -> from instanceof Inet6Address six
                            && six.isLinkLocalAddress()
                            && six.getScopeId() == card.getIndex());
        } catch (IOException | UnsupportedOperationException noIpv6) {
            LOG.debug("mDNS without IPv6: {}", noIpv6.toString());
        }
    }

    private void listen(StandardProtocolFamily family, InetSocketAddress group, Predicate<InetAddress> isNeighbour)
            throws IOException {
        DatagramChannel channel = DatagramChannel.open(family);
        try {
            channel.setOption(StandardSocketOptions.SO_REUSEADDR, true) // The system's own responder has the port too.
                    .setOption(StandardSocketOptions.IP_MULTICAST_IF, card)
                    .setOption(StandardSocketOptions.IP_MULTICAST_TTL, 255)
                    .bind(new InetSocketAddress(group.getPort()))
                    .join(group.getAddress(), card);
        } catch (IOException | RuntimeException failed) {
            channel.close();
            throw failed;
        }
        channels.add(channel);
        Thread.ofPlatform()
                .daemon()
                .name("mDNS names")
                .start(() -> serve(channel, new NameAnswers(names, group, isNeighbour)));
    }

    /** It blocks. An adapter that was plugged in anew has left the group, though its address is the same. */
    public boolean serves(Names wanted) throws IOException {
        return names.equals(wanted)
                && (!(NetworkInterface.getByInetAddress(names.address()) instanceof NetworkInterface now)
                        || now.getIndex() == card.getIndex());
    }

    private static void serve(DatagramChannel channel, NameAnswers answers) {
        var bytes = new byte[MAX_PACKET_BYTES];
        while (channel.isOpen()) {
            try {
                NameAnswers.Input input = receive(channel, bytes, answers.deadlineNanos());
                for (NameAnswers.Packet reply : answers.handle(input, System.nanoTime())) {
                    channel.send(reply.bytes(), reply.peer());
                }
            } catch (IOException closedOrNoLink) {
                LOG.debug("mDNS: {}", closedOrNoLink.toString());
            }
        }
    }

    private static NameAnswers.Input receive(DatagramChannel channel, byte[] bytes, long deadlineNanos)
            throws IOException {
        var packet = new DatagramPacket(bytes, bytes.length);
        channel.socket()
                .setSoTimeout(
                        deadlineNanos == Long.MAX_VALUE
                                ? 0
                                : Math.clamp(
                                        TimeUnit.NANOSECONDS.toMillis(deadlineNanos - System.nanoTime()), 1, 10_000));
        try {
            channel.socket().receive(packet);
        } catch (SocketTimeoutException due) {
            return new NameAnswers.Tick();
        }
        return new NameAnswers.Packet(
                (InetSocketAddress) packet.getSocketAddress(), ByteBuffer.wrap(bytes, 0, packet.getLength()));
    }

    @Override
    public void close() throws IOException {
        for (DatagramChannel channel : channels) {
            channel.close();
        }
    }
}
