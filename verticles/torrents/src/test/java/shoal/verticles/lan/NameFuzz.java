package shoal.verticles.lan;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.List;
import javax.jmdns.impl.DNSIncoming;
import javax.jmdns.impl.DNSRecord;
import shoal.codec.wire.Frame;
import shoal.verticles.fuzz.Fuzzed;

/** Multicast DNS, as the responder for the swarm's names reads it, and as the search for swarms does. */
public final class NameFuzz implements Fuzzed {
    private final InetAddress own = InetAddress.ofLiteral("192.0.2.1");
    private final InetSocketAddress phone = new InetSocketAddress(InetAddress.ofLiteral("192.0.2.9"), 5353);
    private final Subnet subnet = Subnet.of(own, 24);

    @Override
    public List<byte[]> seeds() {
        byte[] question = Fuzzed.latin1("\0\0\0\0\0\1\0\0\0\0\0\0\1s\5local\0\0\1\0\1");
        byte[] answer = Frame.copy(responder(1)
                .handle(new NameAnswers.Packet(phone, ByteBuffer.wrap(question)), 0)
                .getFirst()
                .bytes());
        return List.of(
                Fuzzed.join(question, question, answer),
                Fuzzed.latin1(
                        "\0\0\204\0\0\0\0\1\0\0\0\0\1s\6_shoal\4_udp\5local\0\0\20\0\1\0\0\0\5\0\15\6name=a\5id=ab"));
    }

    private NameAnswers responder(int number) {
        return new NameAnswers(
                new NameResponder.Names(own, number, "s-2.local", "s.local"), NameAnswers.GROUP, subnet::contains);
    }

    @Override
    public void read(byte[] input) {
        NameAnswers responder = responder(2);
        long nanos = 0;
        for (byte[] packet : Fuzzed.split(input)) {
            nanos += 400_000_000;
            responder.handle(
                    new NameAnswers.Packet(
                            new InetSocketAddress(phone.getAddress(), 5353 + packet.length % 2),
                            ByteBuffer.wrap(packet)),
                    nanos);
            try {
                for (DNSRecord each :
                        new DNSIncoming(new DatagramPacket(packet, packet.length, phone)).getAllAnswers()) {
                    if (each instanceof DNSRecord.Text) {
                        NearbySwarms.read(each.getServiceInfo(), List.of(own), subnet);
                    }
                }
            } catch (IOException declared) {
                // jmDNS drops the packet.
            }
        }
    }
}
