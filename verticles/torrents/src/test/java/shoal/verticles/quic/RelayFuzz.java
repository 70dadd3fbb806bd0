package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.channel.socket.DatagramPacket;
import io.vertx.core.Promise;
import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.List;
import shoal.codec.base.Hash256;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.core.relay.Mark;
import shoal.verticles.fuzz.Fuzzed;

/**
 * The datagrams of somebody who has registered at a relay. They get the ticket, and a BIND its seal, without which {@link DatagramFuzz}
 * gets no further. All that the relay answers goes to a socket of this class.
 */
public final class RelayFuzz implements Fuzzed {
    private final Homes homes = new Homes();
    private final QuicEndpoint relay = homes.relay();
    private final DatagramSocket sender = new DatagramSocket(0, InetAddress.getLoopbackAddress());
    private final ConnectionFrame.RelayRegistered registered;
    private final Mark own;
    private final DatagramMac seal;
    private long counter;

    public RelayFuzz() throws IOException {
        QuicEndpoint node = homes.node();
        Promise<Frame> answer = Promise.promise();
        Homes.await(node.connect(relay.bound())).open(StreamKind.RELAY).onSuccess(stream -> {
            stream.onFrame(answer::tryComplete);
            stream.send(new ConnectionFrame.RelayRegister(Hash256.ZERO));
        });
        registered = (ConnectionFrame.RelayRegistered) Homes.await(answer.future());
        own = Mark.of(node.routing().id(), Hash256.ZERO);
        seal = new DatagramMac(registered.key());
    }

    @Override
    public List<byte[]> seeds() {
        byte[] bind = datagram(NatDatagramCodec.BIND, own, new byte[NatDatagramCodec.BIND_BYTES]);
        byte[] first = ByteBuffer.allocate(1_200)
                .put((byte) 0xc0)
                .putInt(1)
                .put((byte) 8)
                .array();
        Mark itself = relay.routing().mark();
        return List.of(
                Fuzzed.join(bind, datagram(NatDatagramCodec.SEND, own, new byte[1])),
                Fuzzed.join(bind, datagram(NatDatagramCodec.SEND, new Mark(1, (short) 1), new byte[1])),
                Fuzzed.join(
                        bind,
                        datagram(NatDatagramCodec.SEND, itself, first),
                        datagram(NatDatagramCodec.SEND, itself, new byte[] {3, 1, 0x40}),
                        datagram(NatDatagramCodec.SEND, itself, new byte[] {4, 1, 0})));
    }

    private static byte[] datagram(byte type, Mark to, byte[] payload) {
        ByteBuf datagram =
                NatDatagramCodec.begin(type, 0, to, 1, payload.length).writeBytes(payload);
        try {
            return ByteBufUtil.getBytes(datagram);
        } finally {
            datagram.release();
        }
    }

    private ByteBuf withCredentials(byte[] datagram) {
        ByteBuf bytes = NatDatagramCodec.allocate(datagram.length).writeBytes(datagram);
        if (datagram.length >= NatDatagramCodec.HEAD_BYTES) {
            bytes.setLong(1, registered.ticket());
        }
        if (datagram.length >= NatDatagramCodec.BIND_BYTES && datagram[0] == NatDatagramCodec.BIND) {
            seal.append(bytes.setLong(9, ++counter).writerIndex(NatDatagramCodec.BIND_SEALED_BYTES))
                    .writerIndex(datagram.length);
        }
        return bytes;
    }

    @Override
    public void read(byte[] input) throws Exception {
        UdpPacketRouter underlay = relay.routing().underlay();
        underlay.socket()
                .eventLoop()
                .submit(() -> {
                    InetSocketAddress tunnel = Ip.alias(0); // It needs no cookie to be bound.
                    for (InetSocketAddress from : List.of((InetSocketAddress) sender.getLocalSocketAddress(), tunnel)) {
                        for (byte[] datagram : Fuzzed.split(input)) {
                            underlay.read(new DatagramPacket(withCredentials(datagram), underlay.local(), from));
                        }
                        underlay.readComplete();
                    }
                    relay.routing().links().all().forEach(MigratingPath::close);
                })
                .get();
        assertTrue(underlay.socket().isActive(), "the socket that all peers share is closed");
    }
}
