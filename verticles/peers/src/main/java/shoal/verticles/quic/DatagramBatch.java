package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPromise;
import io.netty.channel.epoll.EpollDatagramChannel;
import io.netty.channel.socket.DatagramPacket;
import io.netty.channel.unix.SegmentedDatagramPacket;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Collects a link's consecutive datagrams, and hands them to the system as one (as {@link UdpSegmentationOffload} does on loopback). At a gigabit, the system's work for each
 * single datagram would fill a core. On the endpoint's event loop.
 */
final class DatagramBatch {
    /** Few enough for a switch's short queue. */
    private static final int MOST = 16;

    private static final long REFUSED_NANOS = 60_000_000_000L;

    private final ChannelHandlerContext socket;

    /** Some drivers refuse. What was refused counts as lost, and QUIC sends it again. */
    private final Map<InetSocketAddress, Long> refusedUntilNanos = new HashMap<>();

    private @Nullable Run run;

    private record Run(InetSocketAddress to, int each, ByteBuf bytes, List<ChannelPromise> promises) {}

    DatagramBatch(ChannelHandlerContext socket) {
        this.socket = socket;
    }

    boolean takes(InetSocketAddress to) {
        if (!refusedUntilNanos.isEmpty()) {
            refusedUntilNanos.values().removeIf(until -> System.nanoTime() - until > 0);
        }
        return socket.channel() instanceof EpollDatagramChannel
                && EpollDatagramChannel.isSegmentedDatagramPacketSupported()
                && !refusedUntilNanos.containsKey(to);
    }

    /** Returns the buffer to which the caller appends a datagram of this size. Only the last of a run may be shorter than the first. */
    ByteBuf add(InetSocketAddress to, int size, ChannelPromise promise) {
        while (run != null
                && (!run.to().equals(to)
                        || size > run.each()
                        || run.promises().size() == MOST
                        || run.bytes().readableBytes() % run.each() != 0)) {
            write();
        }
        if (run == null) {
            run = new Run(to, size, NatDatagramCodec.allocate(MOST * size), new ArrayList<>(MOST));
        }
        run.promises().add(promise);
        return run.bytes();
    }

    /** Writes what has been collected, without a flush. */
    void write() {
        if (!(run instanceof Run ended)) {
            return;
        }
        run = null;
        if (ended.promises().size() == 1) {
            socket.write(
                    new DatagramPacket(ended.bytes(), ended.to()),
                    ended.promises().getFirst());
            return;
        }
        socket.write(new SegmentedDatagramPacket(ended.bytes(), ended.each(), ended.to()))
                .addListener(written -> {
                    if (!written.isSuccess()) {
                        refusedUntilNanos.put(ended.to(), System.nanoTime() + REFUSED_NANOS);
                    }
                    ended.promises().forEach(ChannelPromise::trySuccess);
                });
    }
}
