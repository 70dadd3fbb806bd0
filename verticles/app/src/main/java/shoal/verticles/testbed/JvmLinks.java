package shoal.verticles.testbed;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.netty.channel.socket.DatagramPacket;
import io.netty.channel.unix.SegmentedDatagramPacket;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Lane;

/** The links of the computers within one JVM. They stand at the sockets of QUIC and of its tunnels, so HTTP and trip-wires pass freely. */
final class JvmLinks {
    private record Link(Conditions conditions, Lane up, Lane down) {}

    private record Packet(long dueNanos, Object message) {}

    private static final Link PERFECT = new Link(Conditions.PERFECT, new Lane(0), new Lane(0));

    private final Map<String, Link> links = new ConcurrentHashMap<>();
    private final Map<Channel, String> owners = new ConcurrentHashMap<>();

    void set(String computer, Conditions conditions) {
        links.compute(
                computer,
                (_, _) -> conditions.equals(Conditions.PERFECT)
                        ? null
                        : new Link(conditions, new Lane(computer.hashCode()), new Lane(~computer.hashCode())));
    }

    void attach(String computer, Channel socket) {
        owners.put(socket, computer);
        socket.closeFuture().addListener(_ -> owners.remove(socket));
        socket.pipeline().addFirst(new Sender(computer));
    }

    /** All computers have one address, so the port tells them apart. A command's own socket has no owner. */
    private Optional<String> ownerOf(@Nullable SocketAddress target) {
        return owners.entrySet().stream()
                .filter(each -> target instanceof InetSocketAddress to
                        && each.getKey().localAddress() instanceof InetSocketAddress local
                        && local.getPort() == to.getPort())
                .map(Map.Entry::getValue)
                .findAny();
    }

    /** Takes what one socket writes through the sender's link and the receiver's. On that socket's event loop. */
    private final class Sender extends ChannelOutboundHandlerAdapter {
        private final String computer;
        private final Map<String, Deque<Packet>> onTheWay = new HashMap<>();

        Sender(String computer) {
            this.computer = computer;
        }

        @Override
        public void write(ChannelHandlerContext socket, Object message, ChannelPromise promise) {
            String receiver = links.isEmpty()
                    ? computer
                    : ownerOf(
                                    message instanceof DatagramPacket packet
                                            ? packet.recipient()
                                            : socket.channel().remoteAddress())
                            .orElse(computer);
            if (receiver.equals(computer) || !links.containsKey(computer) && !links.containsKey(receiver)) {
                socket.write(message, promise);
                return;
            }
            ByteBuf bytes = message instanceof DatagramPacket packet ? packet.content() : (ByteBuf) message;
            int most = message instanceof SegmentedDatagramPacket joined ? joined.segmentSize() : Integer.MAX_VALUE;
            while (bytes.isReadable()) {
                var copy = new byte[Math.min(most, bytes.readableBytes())];
                bytes.readBytes(copy);
                ByteBuf one = Unpooled.wrappedBuffer(copy);
                send(
                        socket,
                        receiver,
                        message instanceof DatagramPacket packet ? new DatagramPacket(one, packet.recipient()) : one,
                        copy.length);
            }
            bytes.release();
            socket.executor().execute(promise::trySuccess); // The QUIC codec cannot go on while it is still writing.
        }

        private void send(ChannelHandlerContext socket, String receiver, Object message, int size) {
            Link from = links.getOrDefault(computer, PERFECT);
            Link to = links.getOrDefault(receiver, PERFECT);
            Deque<Packet> queue = onTheWay.computeIfAbsent(receiver, _ -> new ArrayDeque<>());
            from.up()
                    .arrival(from.conditions(), size, System.nanoTime())
                    .ifPresent(atSwitch -> to.down()
                            .arrival(to.conditions(), size, atSwitch)
                            .ifPresent(due -> {
                                queue.add(new Packet(due, message));
                                socket.executor()
                                        .schedule(
                                                () -> deliver(socket, queue),
                                                due - System.nanoTime(),
                                                TimeUnit.NANOSECONDS);
                            }));
        }

        private void deliver(ChannelHandlerContext socket, Deque<Packet> queue) {
            while (!queue.isEmpty() && queue.getFirst().dueNanos() - System.nanoTime() <= 0) {
                socket.write(queue.removeFirst().message());
            }
            socket.flush();
        }
    }
}
