package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import shoal.verticles.fuzz.Fuzzed;

/** The datagrams that a relay's port takes, by UDP and through a tunnel. All that it answers goes to a socket of this class. */
public final class DatagramFuzz implements Fuzzed {
    private final Homes homes = new Homes();
    private final NatTraversal routing = homes.relay().routing();
    private final DatagramSocket sender = new DatagramSocket(0, InetAddress.getLoopbackAddress());

    public DatagramFuzz() throws IOException {}

    @Override
    public List<byte[]> seeds() {
        var seeds = new ArrayList<byte[]>();
        for (byte type = NatDatagramCodec.DIRECT; type <= NatDatagramCodec.CHECK; type++) {
            seeds.add(datagram(type, new byte[NatDatagramCodec.BIND_BYTES]));
        }
        // The long header of QUIC version 1, which begins a link; then a probe, and a packet in two halves.
        byte[] first = ByteBuffer.allocate(1_200)
                .put((byte) 0xc0)
                .putInt(1)
                .put((byte) 8)
                .array();
        seeds.add(first);
        seeds.add(Fuzzed.join(
                datagram(NatDatagramCodec.DIRECT, first),
                datagram(NatDatagramCodec.DIRECT, new byte[] {1, 1}),
                datagram(NatDatagramCodec.DIRECT, new byte[] {3, 1, 0x40}),
                datagram(NatDatagramCodec.DIRECT, new byte[] {4, 1, 0})));
        return seeds;
    }

    private byte[] datagram(byte type, byte[] payload) {
        ByteBuf datagram = NatDatagramCodec.begin(type, 1, routing.mark(), 1, payload.length)
                .writeBytes(payload);
        try {
            return ByteBufUtil.getBytes(datagram);
        } finally {
            datagram.release();
        }
    }

    @Override
    public void read(byte[] input) throws Exception {
        UdpPacketRouter underlay = routing.underlay();
        underlay.socket()
                .eventLoop()
                .submit(() -> {
                    InetSocketAddress tunnel = Ip.alias(0);
                    for (InetSocketAddress from : List.of((InetSocketAddress) sender.getLocalSocketAddress(), tunnel)) {
                        for (byte[] datagram : Fuzzed.split(input)) {
                            underlay.read(new io.netty.channel.socket.DatagramPacket(
                                    NatDatagramCodec.allocate(datagram.length).writeBytes(datagram),
                                    underlay.local(),
                                    from));
                        }
                        underlay.readComplete();
                    }
                    routing.links().all().forEach(MigratingPath::close);
                })
                .get();
        assertTrue(underlay.socket().isActive(), "the socket that all peers share is closed");
    }
}
