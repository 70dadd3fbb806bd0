package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.netty.channel.epoll.EpollDatagramChannel;
import io.netty.channel.socket.DatagramPacket;
import io.netty.channel.unix.IntegerUnixChannelOption;
import io.vertx.core.internal.ContextInternal;
import java.net.Inet4Address;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Routes UDP packets between the socket and the QUIC codecs. Plain QUIC passes untouched. The codecs know a peer whose path may change by an
 * alias, an address that no network has; what they send there goes to the alias's {@link Carrier}. On the endpoint's event loop.
 */
final class UdpPacketRouter extends ChannelDuplexHandler {
    private static final int ALIAS_MASK = 0xff_ffff;

    /** IP_TTL of Linux, at the level IPPROTO_IP. */
    private static final IntegerUnixChannelOption TIME_TO_LIVE = new IntegerUnixChannelOption("shoal.IP_TTL", 0, 2);

    private final ContextInternal loop;
    private final BiConsumer<ByteBuf, InetSocketAddress> ours;
    private final Map<InetSocketAddress, Carrier> carriers = new HashMap<>();
    private final Set<Channel> unflushed = new LinkedHashSet<>();
    private @Nullable ChannelHandlerContext context;
    private @Nullable BatchSender batches;
    private int aliases;
    private boolean reading;
    private boolean written;
    private Consumer<Channel> sockets = _ -> {};

    /** What stands behind an alias. */
    interface Carrier {
        /** Sends one datagram without a flush, and releases it. It completes the promise, but not before it returns. */
        void carry(ByteBuf datagram, ChannelPromise promise);

        /** The address that the datagrams really come from; null if a relay hides it. */
        @Nullable InetSocketAddress origin();

        /** Null while each datagram must go through {@link #carry}. */
        default BatchSender.@Nullable Target batchTarget() {
            return null;
        }
    }

    /** @param ours reads each {@link NatDatagramCodec} with its sender; it retains what it keeps */
    UdpPacketRouter(ContextInternal loop, BiConsumer<ByteBuf, InetSocketAddress> ours) {
        this.loop = loop;
        this.ours = ours;
    }

    @Override
    public void handlerAdded(ChannelHandlerContext added) {
        context = added;
        batches = new BatchSender(this, added);
        opened(added.channel());
    }

    @Override
    public void handlerRemoved(ChannelHandlerContext removed) {
        batches().close();
    }

    /** Call it before a socket opens. */
    void onSocket(Consumer<Channel> listener) {
        sockets = listener;
    }

    /** The endpoint has one more socket or tunnel. */
    void opened(Channel socket) {
        sockets.accept(socket);
    }

    private ChannelHandlerContext context() {
        return Objects.requireNonNull(context, "the socket is not open");
    }

    BatchSender batches() {
        return Objects.requireNonNull(batches, "the socket is not open");
    }

    Channel socket() {
        return context().channel();
    }

    /** From now on no datagram leaves the socket. Any thread may call it. */
    void mute() {
        socket().pipeline().addFirst(new ChannelOutboundHandlerAdapter() {
            @Override
            public void write(ChannelHandlerContext from, Object message, ChannelPromise promise) {
                ((DatagramPacket) message).release();
                succeedLater(promise);
            }
        });
    }

    InetSocketAddress local() {
        return (InetSocketAddress) socket().localAddress();
    }

    InetSocketAddress newAlias(Carrier carrier) {
        InetSocketAddress alias;
        do {
            alias = Ip.alias(++aliases & ALIAS_MASK);
        } while (carriers.putIfAbsent(alias, carrier) != null);
        return alias;
    }

    void dropAlias(InetSocketAddress alias) {
        carriers.remove(alias);
    }

    @Nullable Carrier carrier(InetSocketAddress alias) {
        return carriers.get(alias);
    }

    BatchSender.@Nullable Target batchTarget(InetSocketAddress alias) {
        return carriers.get(alias) instanceof Carrier carrier ? carrier.batchTarget() : null;
    }

    /** The address behind an alias, for people to read. No right may depend on it. */
    InetSocketAddress origin(InetSocketAddress address) {
        Carrier carrier = carriers.get(address);
        InetSocketAddress origin = carrier == null ? null : carrier.origin();
        return origin == null ? address : origin;
    }

    // ------------------------------------------------------------------------------------------------------ in

    @Override
    public void channelRead(ChannelHandlerContext from, Object message) {
        var packet = (DatagramPacket) message;
        if (Ip.isAlias(packet.sender())) { // forged
            packet.release();
        } else {
            read(packet);
        }
    }

    /** Takes a datagram from the socket or from a tunnel. {@link #readComplete} must follow. */
    void read(DatagramPacket packet) {
        reading = true;
        ByteBuf bytes = packet.content();
        if (bytes.isReadable() && NatDatagramCodec.isQuic(bytes)) {
            context().fireChannelRead(packet);
            return;
        }
        try {
            if (bytes.readableBytes() >= NatDatagramCodec.HEAD_BYTES) {
                ours.accept(bytes.slice(), packet.sender());
            }
        } finally {
            packet.release();
        }
    }

    /** Gives a QUIC packet to the codecs, which release it. Its reader index must be 0. */
    void deliver(ByteBuf packet, InetSocketAddress alias) {
        context().fireChannelRead(new DatagramPacket(packet, local(), alias));
    }

    @Override
    public void channelReadComplete(ChannelHandlerContext from) {
        readComplete();
    }

    void readComplete() {
        try {
            context().fireChannelReadComplete();
        } finally {
            reading = false;
            flushOurs();
        }
    }

    /** Netty calls its handlers outside of any context of Vert.x, which timers and drivers need. */
    void onLoop(Runnable task) {
        loop.dispatch(task);
    }

    // ----------------------------------------------------------------------------------------------------- out

    @Override
    public void write(ChannelHandlerContext from, Object message, ChannelPromise promise) {
        var packet = (DatagramPacket) message;
        if (Ip.isAlias(packet.recipient())) {
            write(packet.content(), packet.recipient(), promise);
        } else {
            from.write(packet, promise);
        }
    }

    /** Sends to an address or an alias, without a flush. */
    void write(ByteBuf datagram, InetSocketAddress to, ChannelPromise promise) {
        Carrier carrier = Ip.isAlias(to) ? carriers.get(to) : null;
        if (carrier != null) {
            carrier.carry(datagram, promise);
        } else if (Ip.isAlias(to)) {
            datagram.release();
            succeedLater(promise);
        } else {
            written = true;
            context().write(new DatagramPacket(datagram, to), promise);
        }
    }

    /** Sends a datagram of ours, or drops it if the socket is full. */
    void send(ByteBuf datagram, InetSocketAddress to) {
        if (!socket().isWritable()) {
            datagram.release();
            return;
        }
        write(datagram, to, newPromise());
        flushSoon();
    }

    /** Sends a datagram that dies at the second hop. Only epoll can set that; elsewhere it is dropped. */
    void sendPastTheRouter(ByteBuf datagram, InetSocketAddress to) {
        flush(context());
        if (socket().unsafe().outboundBuffer() == null
                || !socket().unsafe().outboundBuffer().isEmpty()
                || !(to.getAddress() instanceof Inet4Address)
                || !(socket() instanceof EpollDatagramChannel)) {
            datagram.release();
            return;
        }
        socket().config().setOption(TIME_TO_LIVE, 2);
        try {
            context().writeAndFlush(new DatagramPacket(datagram, to));
        } finally {
            socket().config().setOption(TIME_TO_LIVE, -1); // the system's default
        }
    }

    /** What is written while datagrams are read goes out together after the last of them. */
    void flushSoon() {
        if (!reading) {
            flushOurs();
        }
    }

    /** As {@link #flushSoon}, for what was written past this handler. */
    void flushAfterReading() {
        written = true;
        flushSoon();
    }

    ChannelPromise newPromise() {
        return context().newPromise();
    }

    /** The codec goes on sending when the promise completes, and cannot while it is still writing. */
    void succeedLater(ChannelPromise promise) {
        if (!socket().eventLoop().isShuttingDown()) {
            socket().eventLoop().execute(promise::trySuccess);
        }
    }

    void flushLater(Channel tunnel) {
        unflushed.add(tunnel);
    }

    private void flushOurs() {
        if (written || !unflushed.isEmpty()) {
            flush(context());
        }
    }

    @Override
    public void flush(ChannelHandlerContext from) {
        written = false;
        while (!unflushed.isEmpty()) {
            Channel tunnel = unflushed.iterator().next();
            unflushed.remove(tunnel);
            tunnel.flush();
        }
        from.flush();
    }
}
