package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelHandler;
import io.netty.handler.codec.quic.QuicChannel;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import org.jspecify.annotations.Nullable;
import org.slf4j.LoggerFactory;

/**
 * The quiche connection within one of Netty's channels. Around each packet Netty makes a dozen native calls and as many objects, which cost
 * more than the packet itself. So batches go through these few private methods of Netty (docs/adr/0079). On the channel's event loop.
 */
final class QuicheConnection {
    private static final @Nullable Netty NETTY = Netty.find();

    private final Object connection;

    /** The compiler takes a record's fields for constants, and so inlines the handles. */
    private record Netty(
            Class<?> codec,
            MethodHandle channelById,
            MethodHandle connection,
            MethodHandle isFreed,
            MethodHandle address,
            MethodHandle receiveInfo,
            MethodHandle receive,
            MethodHandle send,
            MethodHandle maxPacketBytes,
            MethodHandle bufferAddress,
            MethodHandle infoAddress,
            MethodHandle destination,
            int sendInfoBytes,
            int destinationOffset) {
        /** Null where a program has brought another version of Netty, which then handles each packet itself. */
        static @Nullable Netty find() {
            try {
                Class<?> quiche = type("Quiche");
                Class<?> own = type("QuicheQuicConnection");
                Class<?> codec = type("QuicheQuicCodec");
                return new Netty(
                        codec,
                        method(codec, "getChannel", Object.class, Object.class, Object.class),
                        erased(MethodHandles.lookup().unreflectGetter(field(type("QuicheQuicChannel"), "connection"))),
                        method(own, "isFreed", boolean.class, Object.class),
                        method(own, "address", long.class, Object.class),
                        method(own, "nextRecvInfo", Object.class, Object.class),
                        method(quiche, "quiche_conn_recv", int.class, long.class, long.class, int.class, long.class),
                        method(quiche, "quiche_conn_send", int.class, long.class, long.class, int.class, long.class),
                        method(quiche, "quiche_conn_max_send_udp_payload_size", int.class, long.class),
                        method(quiche, "memoryAddress", long.class, Object.class, int.class, int.class),
                        method(quiche, "memoryAddressWithPosition", long.class, Object.class),
                        method(type("QuicheSendInfo"), "getToAddress", Object.class, Object.class),
                        field(quiche, "SIZEOF_QUICHE_SEND_INFO").getInt(null),
                        field(quiche, "QUICHE_SEND_INFO_OFFSETOF_TO").getInt(null));
            } catch (ReflectiveOperationException | RuntimeException otherVersion) {
                LoggerFactory.getLogger(QuicheConnection.class)
                        .warn("transfers are slower with this version of Netty: {}", otherVersion.toString());
                return null;
            }
        }

        private static Class<?> type(String name) throws ClassNotFoundException {
            return Class.forName(
                    QuicChannel.class.getPackageName() + "." + name, false, QuicChannel.class.getClassLoader());
        }

        private static Field field(Class<?> owner, String name) throws NoSuchFieldException {
            Field field = owner.getDeclaredField(name);
            field.setAccessible(true);
            return field;
        }

        /** @param parameters with the receiver, and with Object for each reference */
        private static MethodHandle method(Class<?> owner, String name, Class<?> result, Class<?>... parameters)
                throws ReflectiveOperationException {
            for (Method method : owner.getDeclaredMethods()) {
                if (method.getName().equals(name) && method.trySetAccessible()) {
                    MethodHandle handle = erased(MethodHandles.lookup().unreflect(method));
                    if (handle.type().equals(MethodType.methodType(result, parameters))) {
                        return handle;
                    }
                }
            }
            throw new NoSuchMethodException(name);
        }

        private static MethodHandle erased(MethodHandle handle) {
            return handle.asType(handle.type().erase());
        }
    }

    private QuicheConnection(Object connection) {
        this.connection = connection;
    }

    /** Null until the handshake is done, and after the channel has closed. */
    static @Nullable QuicheConnection of(@Nullable QuicChannel channel) {
        try {
            return NETTY != null && channel != null && channel.isActive()
                    ? new QuicheConnection((Object) NETTY.connection.invokeExact((Object) channel))
                    : null;
        } catch (Throwable failure) {
            throw broken(failure);
        }
    }

    /** The connection of a codec that has this id; null as in {@link #of(QuicChannel)}, or if there is none. */
    static @Nullable QuicheConnection of(ChannelHandler codec, ByteBuffer id) {
        try {
            return NETTY != null && NETTY.codec.isInstance(codec)
                    ? of((QuicChannel) (Object) NETTY.channelById.invokeExact((Object) codec, (Object) id))
                    : null;
        } catch (Throwable failure) {
            throw broken(failure);
        }
    }

    /** Calls one of the channel's own methods that take a stream's id. */
    static Object call(QuicChannel channel, String name, long streamId) throws ReflectiveOperationException {
        Method method = channel.getClass().getDeclaredMethod(name, long.class);
        method.setAccessible(true);
        return method.invoke(channel, streamId);
    }

    private static Netty netty() {
        if (NETTY == null) {
            throw new IllegalStateException("no connection is open without Netty's methods");
        }
        return NETTY;
    }

    private static IllegalStateException broken(Throwable failure) {
        return new IllegalStateException("a call into Netty's QUIC has failed", failure);
    }

    /** Any call into Netty may free the connection. After that, no other method may be called. */
    boolean isFreed() {
        try {
            return (boolean) netty().isFreed.invokeExact(connection);
        } catch (Throwable failure) {
            throw broken(failure);
        }
    }

    /**
     * Decrypts a packet from the sender of Netty's last one. Netty learns of its effects, and of a violation, with its own next packet.
     *
     * @param packet direct; its bytes are overwritten
     */
    void receive(ByteBuf packet) {
        Netty netty = netty();
        try {
            int _ = (int) netty.receive.invokeExact(
                    (long) netty.address.invokeExact(connection),
                    (long) netty.bufferAddress.invokeExact(
                            (Object) packet, packet.readerIndex(), packet.readableBytes()),
                    packet.readableBytes(),
                    (long) netty.infoAddress.invokeExact((Object) netty.receiveInfo.invokeExact(connection)));
        } catch (Throwable failure) {
            throw broken(failure);
        }
    }

    /** While the path's MTU is being probed, this is the size of the probe. */
    int maxPacketBytes() {
        try {
            return (int)
                    netty().maxPacketBytes.invokeExact((long) netty().address.invokeExact(connection));
        } catch (Throwable failure) {
            throw broken(failure);
        }
    }

    /** Writes the next packet at this index of a direct buffer, and returns its size; a negative number if none is due. */
    int send(ByteBuf into, int index, int mostBytes, SendInfo info) {
        Netty netty = netty();
        try {
            return (int) netty.send.invokeExact(
                    (long) netty.address.invokeExact(connection),
                    (long) netty.bufferAddress.invokeExact((Object) into, index, mostBytes),
                    mostBytes,
                    (long) netty.infoAddress.invokeExact((Object) info.bytes));
        } catch (Throwable failure) {
            throw broken(failure);
        }
    }

    /** Where quiche tells the destination of the packet that it has just written. */
    static final class SendInfo {
        /** A {@code sockaddr_in6}, rounded up. */
        private static final int ADDRESS_WORDS = 4;

        private final ByteBuffer bytes =
                ByteBuffer.allocateDirect(netty().sendInfoBytes).order(ByteOrder.nativeOrder());
        private final long[] parsed = new long[ADDRESS_WORDS];
        private @Nullable InetSocketAddress destination;

        /** The same object as long as the address stays. */
        InetSocketAddress destination() {
            boolean isSame = true;
            for (int word = 0; word < ADDRESS_WORDS; word++) {
                long now = bytes.getLong(netty().destinationOffset + word * Long.BYTES);
                isSame &= now == parsed[word];
                parsed[word] = now;
            }
            try {
                if (!isSame || destination == null) {
                    destination =
                            (InetSocketAddress) (Object) netty().destination.invokeExact((Object) bytes);
                }
                return destination;
            } catch (Throwable failure) {
                throw broken(failure);
            }
        }
    }
}
