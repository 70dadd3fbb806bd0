package shoal.verticles.quic;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.net.ClientSSLOptions;
import io.vertx.core.net.KeyCertOptions;
import io.vertx.core.net.QuicClient;
import io.vertx.core.net.QuicClientConfig;
import io.vertx.core.net.QuicConnection;
import io.vertx.core.net.QuicStream;
import io.vertx.core.net.SocketAddress;
import io.vertx.core.net.TrustOptions;
import io.vertx.core.net.impl.ConnectionBase;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import java.util.stream.Stream;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.Introduction;
import shoal.codec.wire.PeerInfo;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.identity.Identity;

/** Connections without rights to a test's own endpoint on loopback. They come from one socket, and never leave by themselves. */
public final class Crowd implements AutoCloseable {
    private static final int AT_ONCE = 32;
    private static final int UNKNOWN_KIND = 63;

    private final Vertx vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1));
    private final AtomicInteger arrived = new AtomicInteger();
    private final AtomicInteger open = new AtomicInteger();
    private final SocketAddress target;
    private final QuicClient client;

    /** What a connection does after its handshake. */
    public enum Manner {
        SILENT,
        /** Says hello as a guest. */
        GUEST,
        /** Says hello as a node. */
        UNINVITED,
        MALFORMED,
        /** A guest that sends on a stream of an unknown kind for as long as it can. */
        SENDING,
        /** A guest that opens a hundred streams of an unknown kind. */
        OPENING
    }

    /** @param from a loopback address */
    public Crowd(String from, int port) {
        target = SocketAddress.inetSocketAddress(port, "127.0.0.1");
        var config = new QuicClientConfig().setConnectTimeout(Duration.ofSeconds(60));
        config.getTransportConfig()
                .setInitialMaxData(1 << 20)
                .setInitialMaxStreamDataBidiLocal(1 << 16)
                .setMaxIdleTimeout(Duration.ofMinutes(10));
        client = vertx.createQuicClient(
                config,
                new ClientSSLOptions()
                        .setHostnameVerificationAlgorithm("")
                        .setKeyCertOptions(KeyCertOptions.wrap(new HandshakeKey(Identity.create())))
                        .setTrustOptions(TrustOptions.wrap(new SelfSignedTrustManager()))
                        .setApplicationLayerProtocols(List.of(Protocol.CURRENT)));
        client.bind(SocketAddress.inetSocketAddress(0, from)).await();
    }

    /** Completes when so many more have finished their handshakes. */
    public CompletableFuture<?> come(int count, IntFunction<Manner> manner) {
        var left = new AtomicInteger(count);
        List<Future<Void>> lanes = Stream.generate(() -> {
                    Promise<Void> done = Promise.promise();
                    vertx.runOnContext(_ -> next(left, manner, done));
                    return done.future();
                })
                .limit(AT_ONCE)
                .toList();
        return Future.all(lanes).toCompletionStage().toCompletableFuture().orTimeout(5, TimeUnit.MINUTES);
    }

    private void next(AtomicInteger left, IntFunction<Manner> manner, Promise<Void> done) {
        int number = left.decrementAndGet();
        if (number < 0) {
            done.complete();
            return;
        }
        client.connect(target).onComplete(made -> {
            if (made.succeeded()) {
                arrived.incrementAndGet();
                open.incrementAndGet();
                made.result().closeHandler(_ -> open.decrementAndGet());
                ((ConnectionBase) made.result()).exceptionHandler(_ -> {});
                behave(made.result(), manner.apply(number));
            } else {
                left.incrementAndGet(); // Its handshake gave way to newer ones.
            }
            next(left, manner, done);
        });
    }

    private void behave(QuicConnection connection, Manner manner) {
        if (manner == Manner.SILENT) {
            return;
        }
        var hello = new ConnectionFrame.Hello(
                "a stranger's words",
                Role.NODE,
                "a stranger's words",
                List.<Endpoint>of(),
                Hash256.ZERO,
                new Introduction(manner != Manner.UNINVITED, Introduction.NONE.membership(), PeerInfo.NONE));
        byte[] said = manner == Manner.MALFORMED ? new byte[] {63, 63, 63} : FrameEncoder.toBytes(hello);
        stream(connection, StreamKind.CONTROL.number()).onSuccess(control -> {
            control.write(Buffer.buffer(said));
            control.handler(_ -> {
                control.handler(_ -> {});
                if (manner == Manner.SENDING) {
                    stream(connection, UNKNOWN_KIND).onSuccess(Crowd::pour);
                }
                for (int i = 0; manner == Manner.OPENING && i < 100; i++) {
                    stream(connection, UNKNOWN_KIND);
                }
            });
        });
    }

    private static Future<QuicStream> stream(QuicConnection connection, int kind) {
        return connection.openStream().onSuccess(stream -> {
            stream.exceptionHandler(_ -> {});
            stream.resetHandler(_ -> {});
            stream.write(Buffer.buffer(new byte[] {(byte) kind}));
        });
    }

    private static void pour(QuicStream stream) {
        stream.write(Buffer.buffer(new byte[16 * 1024]))
                .onSuccess(_ -> Vertx.currentContext().runOnContext(_ -> pour(stream)));
    }

    /** How many have finished their handshakes. */
    public int arrived() {
        return arrived.get();
    }

    /** How many of those have not heard of their end. QUIC sends a close once, so in a throng this is too high. */
    public int open() {
        return open.get();
    }

    @Override
    public void close() {
        client.close().otherwiseEmpty().await();
        vertx.close().await();
    }
}
