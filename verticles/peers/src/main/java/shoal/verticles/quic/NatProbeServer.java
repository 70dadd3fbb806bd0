package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.datagram.DatagramSocket;
import io.vertx.core.datagram.DatagramSocketOptions;
import java.net.Inet6Address;
import java.net.InetSocketAddress;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.verticles.peer.FrameStream;

/**
 * Answers the NAT probes of {@code shoal doctor}, on a relay. From a second UDP port it sends three small datagrams to the address that the asker's
 * connection comes from, and to no other. Then it says from which address the asker's datagram reaches that port.
 */
final class NatProbeServer {
    private static final int MAX_AT_ONCE = 8;
    private static final int COPIES = 3;
    private static final long TIMEOUT_MILLIS = 5000;

    private final NatTraversal routing;
    private final Set<DatagramSocket> sockets = new HashSet<>();

    NatProbeServer(NatTraversal routing) {
        this.routing = routing;
    }

    void answer(FrameStream stream, long nonce, boolean knock) {
        InetSocketAddress asker = Ip.literal(HelloHandshake.remote(((QuicPeer) stream.peer()).connection()));
        if (asker == null || Ip.isAlias(asker) || ((QuicPeer) stream.peer()).isOutgoing()) {
            stream.refuse(ErrorCode.UNSUPPORTED, "a check needs a direct connection over UDP, made by the asker.");
            return;
        }
        if (sockets.size() >= MAX_AT_ONCE) {
            stream.refuse(ErrorCode.BUSY, "it runs too many checks. Try again in a few seconds.");
            return;
        }
        DatagramSocket socket = routing.vertx()
                .createDatagramSocket(new DatagramSocketOptions().setIpV6(asker.getAddress() instanceof Inet6Address));
        sockets.add(socket);
        long timer = routing.vertx().setTimer(TIMEOUT_MILLIS, _ -> stream.reset());
        stream.onClose(() -> {
            routing.vertx().cancelTimer(timer);
            sockets.remove(socket);
            socket.close();
        });
        ByteBuf check = NatDatagramCodec.check(nonce);
        Buffer bytes = Buffer.buffer(ByteBufUtil.getBytes(check));
        check.release();
        socket.handler(packet -> {
            if (packet.data().equals(bytes)) {
                socket.handler(_ -> {});
                stream.send(new ConnectionFrame.RelayChecked(new Endpoint(
                        packet.sender().hostAddress(), packet.sender().port())));
            }
        });
        InetSocketAddress local = routing.underlay().local();
        String any = asker.getAddress() instanceof Inet6Address ? "::" : "0.0.0.0";
        socket.listen(
                        0,
                        local.getAddress().isAnyLocalAddress()
                                ? any
                                : Ip.endpoint(local).host())
                .onFailure(failure -> stream.refuse(ErrorCode.INTERNAL, "it has no second port: " + failure))
                .onSuccess(_ -> {
                    for (int i = 0; knock && i < COPIES; i++) {
                        socket.send(
                                bytes.copy(),
                                asker.getPort(),
                                Ip.endpoint(asker).host());
                    }
                    stream.send(new ConnectionFrame.RelayChecking(
                            socket.localAddress().port()));
                });
    }

    void close() {
        List.copyOf(sockets).forEach(DatagramSocket::close);
    }
}
