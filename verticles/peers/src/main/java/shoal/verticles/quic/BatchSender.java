package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.epoll.EpollDatagramChannel;
import io.netty.channel.socket.DatagramPacket;
import io.netty.channel.unix.SegmentedDatagramPacket;
import io.netty.handler.codec.quic.QuicChannel;
import io.netty.handler.codec.quic.QuicChannelOption;
import io.netty.handler.codec.quic.SegmentedDatagramPacketAllocator;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;
import shoal.verticles.peer.AddressScopes;

/**
 * Has quiche write a connection's packets side by side, and hands the system each run of them as one datagram, which it cuts apart as late
 * as it can (generic segmentation offload, GSO: UDP_SEGMENT of Linux). Only within a house: a path with delay and a short queue was used
 * less well with it. Netty sends all other packets one by one. On the endpoint's event loop.
 */
final class BatchSender {
    /** What one datagram can hold, and so what the system takes at once. */
    private static final int MOST_BYTES = 65_480;

    /** Linux before 6.9 takes no more. */
    private static final int MOST_SEGMENTS = 64;

    /** Packets leave when so much is written. It fits the processor's cache, and the receiver begins while the rest is encrypted. */
    private static final int SLAB_BYTES = 256 * 1024;

    private static final long REFUSED_NANOS = 60_000_000_000L;

    private final UdpPacketRouter router;
    private final ChannelHandlerContext socket;

    /** Some drivers refuse. What was refused counts as lost, and QUIC sends it again. */
    private final Map<InetSocketAddress, Long> refusedUntilNanos = new HashMap<>();

    /** The datagrams are slices of it. */
    private @Nullable ByteBuf slab;

    /**
     * Where a connection's packets go now.
     *
     * @param head stands before each packet
     * @param mostBytes larger packets are dropped, so QUIC's MTU discovery stays below
     * @param sent takes the bytes of the packets that have left
     */
    @SuppressWarnings("ArrayRecordComponent")
    record Target(InetSocketAddress address, byte[] head, int mostBytes, IntConsumer sent) {}

    BatchSender(UdpPacketRouter router, ChannelHandlerContext socket) {
        this.router = router;
        this.socket = socket;
    }

    /** From now on the channel sends in batches, if its socket can. */
    static void attachTo(QuicChannel channel) {
        Channel socket = channel.parent();
        if (socket instanceof EpollDatagramChannel
                && EpollDatagramChannel.isSegmentedDatagramPacketSupported()
                && socket.pipeline().get(UdpPacketRouter.class) instanceof UdpPacketRouter router) {
            channel.config()
                    .setOption(
                            QuicChannelOption.SEGMENTED_DATAGRAM_PACKET_ALLOCATOR,
                            router.batches().new OfConnection(channel));
        }
    }

    /** Netty asks it whenever the connection may have packets to send. It sends them itself, and Netty then finds none. */
    private final class OfConnection implements SegmentedDatagramPacketAllocator {
        private final QuicChannel channel;
        private @Nullable QuicheConnection connection;
        private QuicheConnection.@Nullable SendInfo info;
        private @Nullable InetSocketAddress remote;

        /** Null for an alias, and for an address beyond the house. */
        private @Nullable Target plain;

        OfConnection(QuicChannel channel) {
            this.channel = channel;
        }

        @Override
        public int maxNumSegments() {
            if (connection == null && QuicheConnection.of(channel) instanceof QuicheConnection established) {
                connection = established;
                info = new QuicheConnection.SendInfo();
            }
            if (connection != null && remote == null) {
                follow((InetSocketAddress) channel.remoteSocketAddress());
            }
            boolean hasMore = true;
            while (hasMore
                    && connection != null
                    && info != null
                    && !connection.isFreed()
                    && target() instanceof Target target) {
                hasMore = send(connection, info, target);
            }
            return 0;
        }

        @Override
        public DatagramPacket newPacket(ByteBuf bytes, int segmentBytes, InetSocketAddress to) {
            throw new IllegalStateException("Netty was told to make no segments");
        }

        private void follow(@Nullable InetSocketAddress address) {
            remote = address;
            plain = address != null && !Ip.isAlias(address) && AddressScopes.isPrivate(address.getAddress())
                    ? new Target(address, new byte[0], MOST_BYTES, _ -> {})
                    : null;
        }

        private @Nullable Target target() {
            Target target = plain != null || remote == null ? plain : router.batchTarget(remote);
            return target == null || isRefused(target.address) ? null : target;
        }

        /** Fills the slab before it writes anything, since a write may call back into Netty. Returns whether more packets may be due. */
        private boolean send(QuicheConnection from, QuicheConnection.SendInfo told, Target target) {
            int most = from.maxPacketBytes();
            int head = target.head.length;
            var runs = new Runs(slabWith(head + most), target.address);
            ByteBuf bytes = runs.bytes;
            DatagramPacket stray = null;
            int size = 0;
            int sentBytes = 0;
            while (stray == null
                    && bytes.writableBytes() >= head + most
                    && (size = from.send(bytes, bytes.writerIndex() + head, most, told)) >= 0) {
                InetSocketAddress to = told.destination();
                if (!to.equals(remote)) {
                    ByteBuf copy = NatDatagramCodec.allocate(size).writeBytes(bytes, bytes.writerIndex() + head, size);
                    stray = new DatagramPacket(copy, to);
                    follow(null); // The peer has moved, and Netty sends the rest of this turn.
                } else if (size > 0 && size <= target.mostBytes) {
                    bytes.setBytes(bytes.writerIndex(), target.head);
                    runs.add(head + size);
                    sentBytes += size;
                }
            }
            runs.end();
            if (sentBytes > 0) {
                target.sent.accept(sentBytes);
            }
            runs.datagrams.forEach(BatchSender.this::write);
            if (stray != null) {
                router.write(stray.content(), stray.recipient(), router.newPromise());
            }
            if (size >= 0) {
                router.flush(socket);
            } else if (sentBytes > 0) {
                router.flushAfterReading();
            }
            return size >= 0;
        }
    }

    /** Groups the packets that are appended to a buffer. All of a run have one size, but for a shorter last one. */
    static final class Runs {
        final List<DatagramPacket> datagrams = new ArrayList<>(4);
        private final ByteBuf bytes;
        private final InetSocketAddress to;
        private int start;
        private int each;
        private int count;

        Runs(ByteBuf bytes, InetSocketAddress to) {
            this.bytes = bytes;
            this.to = to;
            start = bytes.writerIndex();
        }

        /** Takes the packet that lies at the writer's index. */
        void add(int size) {
            // A single larger packet may probe the MTU. It goes alone, or the system would refuse its run.
            if (size > each
                    || size < each && count == 1
                    || count == MOST_SEGMENTS
                    || count * each + size > MOST_BYTES) {
                end();
                each = size;
            }
            bytes.writerIndex(bytes.writerIndex() + size);
            count++;
            if (size < each) {
                end();
            }
        }

        void end() {
            if (count > 0) {
                ByteBuf run = bytes.retainedSlice(start, bytes.writerIndex() - start);
                datagrams.add(count == 1 ? new DatagramPacket(run, to) : new SegmentedDatagramPacket(run, each, to));
            }
            start = bytes.writerIndex();
            each = 0;
            count = 0;
        }
    }

    private ByteBuf slabWith(int bytes) {
        if (slab != null && slab.refCnt() == 1) {
            return slab.clear();
        }
        if (slab == null || slab.writableBytes() < bytes) {
            close();
            slab = NatDatagramCodec.allocate(SLAB_BYTES);
        }
        return slab;
    }

    private void write(DatagramPacket datagram) {
        InetSocketAddress to = datagram.recipient();
        boolean isRun = datagram instanceof SegmentedDatagramPacket;
        var written = socket.write(datagram);
        if (isRun) {
            written.addListener(_ -> {
                if (!written.isSuccess()) {
                    refusedUntilNanos.put(to, System.nanoTime() + REFUSED_NANOS);
                }
            });
        }
    }

    private boolean isRefused(InetSocketAddress address) {
        if (refusedUntilNanos.isEmpty()) {
            return false;
        }
        refusedUntilNanos.values().removeIf(until -> System.nanoTime() - until > 0);
        return refusedUntilNanos.containsKey(address);
    }

    /** Gives up the slab. */
    void close() {
        if (slab != null) {
            slab.release();
            slab = null;
        }
    }
}
