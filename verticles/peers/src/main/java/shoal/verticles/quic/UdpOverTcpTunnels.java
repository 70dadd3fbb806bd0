package shoal.verticles.quic;

import io.netty.bootstrap.Bootstrap;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.ChannelPromise;
import io.netty.channel.WriteBufferWaterMark;
import io.netty.channel.epoll.EpollDatagramChannel;
import io.netty.channel.socket.DatagramPacket;
import io.netty.channel.unix.IntegerUnixChannelOption;
import io.netty.handler.codec.LengthFieldBasedFrameDecoder;
import io.netty.handler.timeout.ReadTimeoutHandler;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.internal.ContextInternal;
import java.net.InetSocketAddress;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Carries datagrams over TCP between a relay and a machine whose network lets no UDP out; each stands behind its size in two bytes.
 * The other end of a tunnel is an alias, so all that works over UDP works through it, and nothing from it looks like loopback.
 */
final class UdpOverTcpTunnels {
    private static final Logger LOG = LoggerFactory.getLogger(UdpOverTcpTunnels.class);
    private static final int MAX_DATAGRAM_BYTES = 16_384;
    private static final int MAX_TUNNELS = 1024;
    private static final int MAX_TUNNELS_OF_A_HOST = 64;
    private static final int CONNECT_MILLIS = 3000;

    /** TCP_MAXSEG of Linux. TCP hangs on a narrow line whose router says nothing, so segments fit the smallest MTU of IPv6. */
    private static final IntegerUnixChannelOption SEGMENT_SIZE = new IntegerUnixChannelOption("shoal.TCP_MAXSEG", 6, 2);

    private static final int SEGMENT_BYTES = 1220;

    /** Longer than a QUIC connection survives in silence. */
    private static final int IDLE_SECONDS = 12;

    /** Beyond this datagrams are dropped, since tokens would wait behind them. */
    private static final WriteBufferWaterMark WAITING_BYTES = new WriteBufferWaterMark(256 * 1024, 512 * 1024);

    private final ContextInternal loop;
    private final UdpPacketRouter underlay;
    private final Set<Tunnel> open = new HashSet<>();
    private @Nullable Channel listener;
    private boolean closed;

    UdpOverTcpTunnels(ContextInternal loop, UdpPacketRouter underlay) {
        this.loop = loop;
        this.underlay = underlay;
    }

    /** Takes tunnels on the TCP port with the number of the UDP port. */
    Future<Void> listen() {
        ChannelFuture bound = new ServerBootstrap()
                .group(loop.nettyEventLoop())
                .channelFactory(loop.owner().transport().serverChannelFactory(false))
                .childHandler(initializer())
                .bind(underlay.local());
        listener = bound.channel();
        return done(bound);
    }

    /** Opens a tunnel, and gives its alias. It closes by itself when nothing comes through it. */
    Future<InetSocketAddress> connect(InetSocketAddress relay) {
        var bootstrap = new Bootstrap();
        if (underlay.socket() instanceof EpollDatagramChannel) {
            bootstrap.option(SEGMENT_SIZE, SEGMENT_BYTES);
        }
        ChannelFuture connected = bootstrap
                .group(loop.nettyEventLoop())
                .channelFactory(loop.owner().transport().channelFactory(false))
                .option(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_MILLIS)
                .handler(initializer())
                .connect(relay);
        return done(connected).compose(_ -> {
            Tunnel tunnel = connected.channel().pipeline().get(Tunnel.class);
            return tunnel == null ? Future.failedFuture("closed at once") : Future.succeededFuture(tunnel.alias);
        });
    }

    /** Tells when the tunnel with this alias is gone, which QUIC would notice only after its idle time. */
    void onClose(InetSocketAddress alias, Runnable handler) {
        if (underlay.carrier(alias) instanceof Tunnel tunnel) {
            tunnel.channel.closeFuture().addListener(_ -> underlay.onLoop(handler));
        }
    }

    void close() {
        closed = true;
        if (listener != null) {
            listener.close();
        }
        List.copyOf(open).forEach(tunnel -> tunnel.channel.close());
    }

    private Future<Void> done(ChannelFuture future) {
        Promise<Void> done = loop.promise();
        future.addListener(_ -> done.complete(null, future.cause()));
        return done.future();
    }

    private ChannelInitializer<Channel> initializer() {
        return new ChannelInitializer<>() {
            @Override
            protected void initChannel(Channel channel) {
                underlay.opened(channel);
                channel.config().setOption(ChannelOption.TCP_NODELAY, true);
                channel.config().setOption(ChannelOption.WRITE_BUFFER_WATER_MARK, WAITING_BYTES);
                channel.pipeline()
                        .addLast(
                                new LengthFieldBasedFrameDecoder(MAX_DATAGRAM_BYTES + 2, 0, 2, 0, 2),
                                new ReadTimeoutHandler(IDLE_SECONDS),
                                new Tunnel(channel));
            }
        };
    }

    private final class Tunnel extends ChannelInboundHandlerAdapter implements UdpPacketRouter.Carrier {
        private final Channel channel;
        private final InetSocketAddress alias = underlay.newAlias(this);
        private @Nullable InetSocketAddress origin;

        Tunnel(Channel channel) {
            this.channel = channel;
        }

        @Override
        public void channelActive(ChannelHandlerContext context) {
            var remote = (InetSocketAddress) channel.remoteAddress();
            origin = remote;
            long ofHost = open.stream()
                    .filter(each ->
                            each.origin != null && each.origin.getAddress().equals(remote.getAddress()))
                    .count();
            if (closed || open.size() >= MAX_TUNNELS || ofHost >= MAX_TUNNELS_OF_A_HOST) {
                channel.close();
            } else {
                open.add(this);
            }
        }

        @Override
        public void handlerRemoved(ChannelHandlerContext context) {
            open.remove(this);
            underlay.dropAlias(alias);
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            underlay.read(new DatagramPacket((ByteBuf) message, underlay.local(), alias));
        }

        @Override
        public void channelReadComplete(ChannelHandlerContext context) {
            underlay.readComplete();
        }

        @Override
        public void exceptionCaught(ChannelHandlerContext context, Throwable failure) {
            LOG.debug("the tunnel with {} ends: {}", origin, failure.toString());
            channel.close();
        }

        @Override
        public void carry(ByteBuf datagram, ChannelPromise promise) {
            int size = datagram.readableBytes();
            if (channel.isWritable() && size <= MAX_DATAGRAM_BYTES) {
                channel.write(
                        NatDatagramCodec.allocate(2 + size).writeShort(size).writeBytes(datagram),
                        channel.voidPromise());
            }
            underlay.flushLater(channel);
            datagram.release();
            underlay.succeedLater(promise);
        }

        @Override
        public @Nullable InetSocketAddress origin() {
            return origin;
        }
    }
}
