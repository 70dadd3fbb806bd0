package shoal.bench.nat;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.RelayRegistration;
import shoal.verticles.peer.TrafficCounters;
import shoal.verticles.quic.QuicEndpoint;

/** The product's endpoint without a role, in one home of the lab. It answers each line of its input with one that begins with "=". */
public final class HomePeer {
    static final int PORT = 7000;

    /** As a coordinator beats to a node that serves. */
    private static final long BEAT_MILLIS = 100;

    private static final long POLL_MILLIS = 5;
    private static final int PIECE_BYTES = 1 << 20;

    private final Vertx vertx =
            Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1).setPreferNativeTransport(true));
    private final ByteBuffer piece = ByteBuffer.allocate(PIECE_BYTES);
    private final AtomicLong heardNanos = new AtomicLong();
    private final AtomicLong longestNanos = new AtomicLong();
    private final QuicEndpoint endpoint;
    private @Nullable PeerConnection peer;
    private long dialledNanos;
    private long beats = -1;

    private HomePeer() {
        new Random(1).nextBytes(piece.array());
        var settings = new QuicEndpoint.Settings(
                new Endpoint("0.0.0.0", PORT), List.of(), Role.NODE, "lab", null, "bench", Protocol.CURRENT);
        endpoint = QuicEndpoint.open(vertx, Identity.create(), settings).await();
        endpoint.onStream(StreamKind.DHT, stream -> stream.onFrame(_ -> stream.send(new DhtFrame.Pong())));
        endpoint.onStream(
                StreamKind.PIECES,
                stream ->
                        stream.onFrame(_ -> stream.send(new PieceFrame.PieceData(Hash256.ZERO, 0, piece.duplicate()))));
    }

    public static void main(String[] arguments) throws IOException {
        var home = new HomePeer();
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            try {
                System.out.println("= " + home.obey(line.split(" ", -1)));
            } catch (Exception failure) { // await throws checked ones too
                System.out.println("= failed " + failure.getMessage());
            }
        }
        System.exit(0);
    }

    private String obey(String[] words) throws InterruptedException {
        return switch (words[0]) {
            case "register" -> register(Endpoint.parse(words[1]));
            case "dial" -> dial(NodeId.parse(words[1]), Endpoint.parse(words[2]));
            case "direct" -> awaitDirect(Long.parseLong(words[1]));
            case "fetch" -> fetch();
            case "beat" -> beat();
            case "silence" -> silence();
            case "close" -> close();
            default -> throw new IllegalArgumentException("no such command: " + words[0]);
        };
    }

    private PeerConnection peer() {
        return Objects.requireNonNull(peer, "nothing is dialled");
    }

    private String register(Endpoint relay) {
        endpoint.useRelays(List.of(relay));
        RelayRegistration registered = endpoint.awaitRelay(relay).await();
        return endpoint.nodeId() + " " + registered.observed();
    }

    /** The hints are those that a swarm would spread: the outer address, and the one at home, which here is the dialler's own too. */
    private String dial(NodeId id, Endpoint outer) {
        dialledNanos = System.nanoTime();
        peer = endpoint.connect(new Contact(id, List.of(outer, new Endpoint("192.168.1.10", PORT))))
                .await();
        return millisSince(dialledNanos);
    }

    private String awaitDirect(long boundMillis) throws InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(boundMillis);
        while (!peer().way().isDirect() && System.nanoTime() < deadline) {
            Thread.sleep(POLL_MILLIS);
        }
        return peer().way().isDirect()
                ? millisSince(dialledNanos) + " direct"
                : "-1 " + (peer().way().tcp() ? "relay, TCP" : "relay");
    }

    private String fetch() {
        FrameStream stream = peer().open(StreamKind.PIECES).await();
        Promise<Frame> came = Promise.promise();
        stream.onFrame(came::tryComplete).send(new PieceFrame.ListFiles());
        Frame frame = came.future().timeout(30, TimeUnit.SECONDS).await();
        if (!(frame instanceof PieceFrame.PieceData data) || !data.data().equals(piece)) {
            throw new IllegalStateException("other bytes came than were sent");
        }
        TrafficCounters traffic = peer().traffic();
        return traffic.directBytes() + " " + traffic.relayedBytes();
    }

    private String beat() {
        FrameStream stream = peer().open(StreamKind.DHT).await();
        Promise<Void> first = Promise.promise();
        stream.onFrame(_ -> {
            long now = System.nanoTime();
            long silence = now - heardNanos.getAndSet(now);
            longestNanos.accumulateAndGet(first.tryComplete() ? 0 : silence, Math::max);
        });
        longestNanos.set(0);
        beats = vertx.setPeriodic(BEAT_MILLIS, _ -> stream.send(new DhtFrame.Ping()));
        first.future().timeout(30, TimeUnit.SECONDS).await();
        return "";
    }

    /** The longest time without an answer to a beat, since this was last asked. */
    private String silence() {
        long longest = Math.max(longestNanos.getAndSet(0), System.nanoTime() - heardNanos.get());
        return String.valueOf(TimeUnit.NANOSECONDS.toMillis(longest));
    }

    private String close() {
        vertx.cancelTimer(beats);
        Future<Void> closed = peer == null ? Future.succeededFuture() : peer.close();
        closed.otherwiseEmpty().await();
        return "";
    }

    private static String millisSince(long nanos) {
        return String.valueOf(TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - nanos));
    }
}
