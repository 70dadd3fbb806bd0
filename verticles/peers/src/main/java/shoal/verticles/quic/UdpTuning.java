package shoal.verticles.quic;

import io.netty.channel.Channel;
import io.netty.channel.ChannelException;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.FixedRecvByteBufAllocator;
import io.netty.channel.WriteBufferWaterMark;
import io.netty.channel.epoll.EpollChannelOption;
import io.netty.handler.codec.quic.FlushStrategy;
import io.netty.handler.codec.quic.QuicChannel;
import io.netty.handler.codec.quic.QuicCodecBuilder;
import io.netty.handler.codec.quic.QuicServerCodecBuilder;
import io.vertx.core.Completable;
import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.core.Vertx;
import io.vertx.core.internal.ContextInternal;
import io.vertx.core.internal.VertxInternal;
import io.vertx.core.internal.net.QuicConnectionInternal;
import io.vertx.core.net.ClientSSLOptions;
import io.vertx.core.net.QuicClientConfig;
import io.vertx.core.net.QuicConnection;
import io.vertx.core.net.QuicServerConfig;
import io.vertx.core.net.ServerSSLOptions;
import io.vertx.core.net.impl.ConnectionBase;
import io.vertx.core.net.impl.ServerID;
import io.vertx.core.net.impl.quic.QuicClientImpl;
import io.vertx.core.net.impl.quic.QuicConnectionHandler;
import io.vertx.core.net.impl.quic.QuicServerImpl;
import io.vertx.core.spi.metrics.TransportMetrics;
import java.net.InetSocketAddress;
import java.util.Arrays;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tunes what Vert.x does not let its users set: the size of datagrams, how many go together, when they are flushed, and the socket's
 * buffers. Subclasses of Vert.x's own, internal, classes.
 */
final class UdpTuning {
    /** Fits the loopback interface's packets with room; nothing else is known to carry it. */
    static final int LOOPBACK_PAYLOAD_BYTES = 16_350;

    /** Fits Ethernet's 1,500 bytes behind IPv6 and UDP headers. */
    static final int NETWORK_PAYLOAD_BYTES = 1_452;

    /** A datagram that is larger than the receive buffer is lost without a word, so all endpoints can take the largest. */
    private static final int RECEIVE_BUFFER_BYTES = 16_384;

    /** Datagrams in one call of the system, recvmmsg, where there is epoll. */
    private static final int RECEIVED_TOGETHER = 16;

    /** The most that the system joins. */
    private static final int JOINED_BYTES = 65_536;

    private static final int FLUSH_BYTES = 256 * 1024;

    /**
     * Of the socket, before its writers are told to wait. The codec flushes whenever that happens: below {@link #FLUSH_BYTES} hardly two
     * datagrams would go together.
     */
    private static final WriteBufferWaterMark WAITING_BYTES =
            new WriteBufferWaterMark(2 * FLUSH_BYTES, 4 * FLUSH_BYTES);

    private static final Logger LOG = LoggerFactory.getLogger(UdpTuning.class);

    private UdpTuning() {}

    private static void tune(QuicCodecBuilder<?> builder, int payloadBytes) {
        builder.maxSendUdpPayloadSize(payloadBytes);
        builder.maxRecvUdpPayloadSize(LOOPBACK_PAYLOAD_BYTES);
        builder.discoverPmtu(payloadBytes != LOOPBACK_PAYLOAD_BYTES); // else a narrower line carries nothing
        builder.flushStrategy(FlushStrategy.afterNumBytes(FLUSH_BYTES));
    }

    private static ChannelHandler tuned(ChannelHandler... handlers) {
        return new ChannelInitializer<>() {
            @Override
            protected void initChannel(Channel channel) {
                channel.config().setOption(ChannelOption.SO_RCVBUF, SocketBuffers.WANTED_BYTES);
                channel.config().setOption(ChannelOption.SO_SNDBUF, SocketBuffers.WANTED_BYTES);
                boolean joined = receivesJoined(channel);
                boolean together = !joined
                        && channel.config()
                                .setOption(EpollChannelOption.MAX_DATAGRAM_PAYLOAD_SIZE, RECEIVE_BUFFER_BYTES);
                int bytes = joined
                        ? JOINED_BYTES
                        : together ? RECEIVED_TOGETHER * RECEIVE_BUFFER_BYTES : RECEIVE_BUFFER_BYTES;
                channel.config()
                        .setOption(
                                ChannelOption.RECVBUF_ALLOCATOR,
                                new FixedRecvByteBufAllocator(bytes).maxMessagesPerRead(64));
                channel.config().setOption(ChannelOption.WRITE_BUFFER_WATER_MARK, WAITING_BYTES);
                channel.pipeline().addLast(handlers);
            }
        };
    }

    /**
     * Has the system leave joined what was sent as one (generic receive offload, GRO: UDP_GRO of Linux); says whether it does. Not
     * together with recvmmsg: Netty then loses the memory of every batch that comes alone.
     */
    private static boolean receivesJoined(Channel channel) {
        try {
            return channel.config().setOption(EpollChannelOption.UDP_GRO, true);
        } catch (ChannelException unknownToTheSystem) {
            return false;
        }
    }

    /** Without a handler Vert.x logs each failure as an error, and any peer can cause one. */
    private static void logFailures(QuicConnection connection) {
        ((ConnectionBase) connection)
                .exceptionHandler(failure ->
                        LOG.debug("the connection with {}: {}", connection.remoteAddress(), failure.toString()));
    }

    /** Takes connections, and lends its socket to a {@link Client}. */
    static final class Server extends QuicServerImpl {
        private final int payloadBytes;
        private final PacketDemultiplexer.Ids ids = new PacketDemultiplexer.Ids(DatagramMac.RANDOM.nextLong());
        private final Client client;
        private final UdpPacketRouter underlay;
        private final QuicServerConfig config;
        private final UnauthenticatedConnections strangers;
        private final Handler<QuicConnection> accept;

        Server(
                Vertx vertx,
                QuicServerConfig config,
                ServerSSLOptions ssl,
                Client client,
                UdpPacketRouter underlay,
                UnauthenticatedConnections strangers,
                Handler<QuicConnection> accept) {
            super((VertxInternal) vertx, config, null, ssl);
            this.client = client;
            this.underlay = underlay;
            payloadBytes = client.payloadBytes;
            this.config = config;
            this.strangers = strangers;
            this.accept = accept;
            tokenHandler(new RetryTokens(this::isProven, System::nanoTime));
        }

        /** A relay or TCP has proven the way back already. */
        private boolean isProven(InetSocketAddress address) {
            UdpPacketRouter.Carrier carrier = underlay.carrier(address);
            return carrier != null && !(carrier instanceof MigratingPath link && link.origin() != null);
        }

        /** In place of Vert.x's own, which tells of a connection only when its handshake is done. */
        private ChannelHandler arrivals(ContextInternal context, TransportMetrics<?> metrics) {
            Completable<QuicConnection> shaken = (connection, failure) -> {
                if (failure == null) {
                    logFailures(connection);
                    context.dispatch(connection, accept);
                } else {
                    LOG.debug("a handshake failed: {}", failure.toString());
                }
            };
            return new ChannelInitializer<QuicChannel>() {
                @Override
                protected void initChannel(QuicChannel channel) {
                    connectionGroup.add(channel);
                    channel.pipeline()
                            .addLast(
                                    "handler",
                                    new QuicConnectionHandler(
                                            context,
                                            metrics,
                                            config.getIdleTimeout(),
                                            config.getReadIdleTimeout(),
                                            config.getWriteIdleTimeout(),
                                            null,
                                            config.getMaxStreamBidiRequests(),
                                            config.getMaxStreamUniRequests(),
                                            vertx.transport().convert(channel.remoteSocketAddress()),
                                            true,
                                            shaken));
                    BatchSender.attachTo(channel);
                    strangers.arrived(channel);
                }
            };
        }

        @Override
        protected void handleBind(Channel socket, TransportMetrics<?> metrics) {
            super.handleBind(socket, metrics);
            client.use(socket, metrics);
        }

        @Override
        protected Future<QuicCodecBuilder<?>> codecBuilder(ContextInternal context, TransportMetrics<?> metrics)
                throws Exception {
            return super.codecBuilder(context, metrics).map(builder -> {
                tune(builder, payloadBytes);
                ((QuicServerCodecBuilder) builder)
                        .handler(arrivals(context, metrics))
                        .connectionIdAddressGenerator(ids);
                return builder;
            });
        }

        @Override
        protected Future<ChannelHandler> channelHandler(
                ContextInternal context, ServerID id, TransportMetrics<?> metrics) throws Exception {
            // The dialling codec comes last, since a connect travels from the tail.
            Future<ChannelHandler> dialling = client.codec(context, id, metrics);
            return super.channelHandler(context, id, metrics)
                    .compose(accepting -> dialling.map(codec -> tuned(
                            underlay,
                            new PacketDemultiplexer(ids, accepting, strangers),
                            new BatchReceiver(accepting, ids.maxConnectionIdLength()),
                            accepting,
                            new BatchReceiver(codec, PacketDemultiplexer.DIALLED_ID_BYTES),
                            codec)));
        }
    }

    /** Makes connections. */
    static final class Client extends QuicClientImpl {
        private final int payloadBytes;
        private final ChannelHandler[] before;

        /** @param before stand before the codec if it opens a socket of its own */
        Client(Vertx vertx, QuicClientConfig config, ClientSSLOptions ssl, int payloadBytes, ChannelHandler... before) {
            super((VertxInternal) vertx, config, null, ssl);
            this.before = before;
            this.payloadBytes = payloadBytes;
        }

        @Override
        protected Future<QuicCodecBuilder<?>> codecBuilder(ContextInternal context, TransportMetrics<?> metrics)
                throws Exception {
            return super.codecBuilder(context, metrics).map(builder -> {
                tune(builder, payloadBytes);
                builder.localConnectionIdLength(PacketDemultiplexer.DIALLED_ID_BYTES);
                return builder;
            });
        }

        @Override
        protected Future<ChannelHandler> channelHandler(
                ContextInternal context, ServerID id, TransportMetrics<?> metrics) throws Exception {
            return codec(context, id, metrics).map(codec -> {
                ChannelHandler[] all = Arrays.copyOf(before, before.length + 2);
                all[before.length] = new BatchReceiver(codec, PacketDemultiplexer.DIALLED_ID_BYTES);
                all[before.length + 1] = codec;
                return tuned(all);
            });
        }

        private Future<ChannelHandler> codec(ContextInternal context, ServerID id, TransportMetrics<?> metrics)
                throws Exception {
            return super.channelHandler(context, id, metrics);
        }

        /** From now on it opens no socket of its own. */
        private void use(Channel socket, TransportMetrics<?> metrics) {
            handleBind(socket, metrics);
        }

        /** To be told of each connection that was made: its codec takes no options of channels to come. */
        void made(QuicConnection connection) {
            logFailures(connection);
            BatchSender.attachTo((QuicChannel) ((QuicConnectionInternal) connection)
                    .channelHandlerContext()
                    .channel());
        }
    }
}
