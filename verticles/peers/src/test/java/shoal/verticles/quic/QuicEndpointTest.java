package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.netty.buffer.PoolArenaMetric;
import io.netty.buffer.PooledByteBufAllocator;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.internal.VertxInternal;
import java.lang.ref.Cleaner;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.UdpPath;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;

/** Two real endpoints on loopback. */
class QuicEndpointTest {
    private static final Hash256 ROOT = Hash256.sha256("a file".getBytes());

    private final Vertx vertx = Vertx.vertx();
    private final List<QuicEndpoint> opened = new ArrayList<>();

    @AfterEach
    void close() {
        opened.forEach(endpoint -> await(endpoint.close().otherwiseEmpty())); // else they speak on closed loops
        await(vertx.close());
    }

    @Test
    void eachSideKnowsTheOthersIdAndTheAnswerComesBack() {
        QuicEndpoint server = open("127.0.0.1", Role.RENDEZVOUS, "llama", null, Protocol.CURRENT);
        server.onStream(
                StreamKind.DHT,
                stream -> stream.onFrame(frame -> {
                    assertEquals(new DhtFrame.Ping(), frame);
                    stream.send(new DhtFrame.Pong());
                    stream.end();
                }));
        server.tellBusMembers(() -> List.of(new Endpoint("127.0.0.1", 5701)));
        QuicEndpoint client = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        PeerConnection peer = await(client.connect(server.contact()));
        assertEquals(server.nodeId(), peer.id());
        assertEquals(Role.RENDEZVOUS, peer.role());
        assertEquals(List.of(new Endpoint("127.0.0.1", 5701)), peer.welcome().busMembers());
        assertEquals(new DhtFrame.Pong(), await(peer.ask(StreamKind.DHT, new DhtFrame.Ping(), Duration.ofSeconds(5))));
    }

    @Test
    void theServerCanOpenStreamsToWhoDialled() throws Exception {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        client.onStream(
                StreamKind.DHT,
                stream -> stream.onFrame(_ -> {
                    stream.send(new DhtFrame.Pong());
                    stream.end();
                }));
        var answered = new CountDownLatch(1);
        server.onPeer(peer -> peer.ask(StreamKind.DHT, new DhtFrame.Ping(), Duration.ofSeconds(5))
                .onSuccess(frame -> answered.countDown()));
        await(client.connect(server.contact()));
        assertTrue(answered.await(10, TimeUnit.SECONDS));
    }

    @Test
    void aPeerWithAnotherIdIsNotTaken() {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        var somebodyElse = new Contact(Identity.create().nodeId(), List.of(server.bound()));
        refused(ErrorCode.LOST, "not " + somebodyElse.id().toShortHex(), client.connect(somebodyElse));
    }

    @Test
    void anotherClusterIsRefusedByName() {
        QuicEndpoint server = open("127.0.0.1", Role.RENDEZVOUS, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("127.0.0.1", Role.NODE, "alpaca", null, Protocol.CURRENT);
        refused(ErrorCode.CLUSTER, "serves cluster 'llama', not 'alpaca'", client.connect(server.bound()));
    }

    @Test
    void anotherSecretIsRefusedOnBothSides() {
        ClusterSecret one = ClusterSecret.of("0123456789abcdef".getBytes());
        ClusterSecret two = ClusterSecret.of("fedcba9876543210".getBytes());
        QuicEndpoint server = open("127.0.0.1", Role.RENDEZVOUS, "llama", one, Protocol.CURRENT);
        QuicEndpoint plain = open("127.0.0.1", Role.RENDEZVOUS, "llama", null, Protocol.CURRENT);
        QuicEndpoint friend = open("127.0.0.1", Role.NODE, "llama", one, Protocol.CURRENT);
        QuicEndpoint stranger = open("127.0.0.1", Role.NODE, "llama", two, Protocol.CURRENT);
        await(friend.connect(server.bound()));
        refused(ErrorCode.SECRET, "cluster.secretFile", stranger.connect(server.bound()));
        refused(ErrorCode.SECRET, "cluster.secretFile", friend.connect(plain.bound()));
    }

    @Test
    void anotherVersionIsToldApart() {
        QuicEndpoint server = open("127.0.0.1", Role.RENDEZVOUS, "llama", null, "shoal/99");
        QuicEndpoint client = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        refused(ErrorCode.VERSION, "install the same on both", client.connect(server.bound()));
    }

    @Test
    void aTakenPortIsSaid() {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        Vertx another = Vertx.vertx(); // within one Vertx two servers would share the port
        var settings = new QuicEndpoint.Settings(
                server.bound(), List.of(), Role.NODE, "llama", null, "test", Protocol.CURRENT);
        var failure = assertThrows(
                CompletionException.class, () -> await(QuicEndpoint.open(another, Identity.create(), settings)));
        await(another.close());
        assertTrue(
                failure.getCause().getMessage().startsWith("UDP " + server.bound() + " cannot be used: "),
                failure.toString());
    }

    /** 192.0.2.0/24 is nobody's (RFC 5737), as are names below .invalid (RFC 6761). */
    @ParameterizedTest
    @ValueSource(strings = {"192.0.2.1", "nobody.invalid"})
    void anAddressOfAnotherMachineIsSaid(String host) {
        var settings = new QuicEndpoint.Settings(
                new Endpoint(host, 0), List.of(), Role.NODE, "llama", null, "test", Protocol.CURRENT);
        var failure = assertThrows(
                CompletionException.class, () -> await(QuicEndpoint.open(vertx, Identity.create(), settings)));
        assertTrue(
                failure.getCause()
                        .getMessage()
                        .endsWith(". Name an address of this machine with --listen-addr, or 0.0.0.0 for all."),
                failure.toString());
    }

    @Test
    void whoTakesNoSuchStreamsSaysSo() {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("127.0.0.1", Role.CLIENT, "", null, Protocol.CURRENT);
        PeerConnection peer = await(client.connect(server.bound()));
        refused(
                ErrorCode.UNSUPPORTED,
                "takes no streams of kind GENERATE",
                peer.ask(
                        StreamKind.GENERATE,
                        new GenerationFrame.GeneratedToken(1, "", 0, List.of(), List.of()),
                        Duration.ofSeconds(5)));
    }

    /** A peer that refuses a kind of stream reads no more of it, so the question cannot be sent. */
    @Test
    void aRefusalThatComesBeforeTheQuestionIsItsAnswer() {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("127.0.0.1", Role.CLIENT, "", null, Protocol.CURRENT);
        PeerConnection peer = await(client.connect(server.bound()));
        Duration bound = Duration.ofSeconds(5);
        FrameStream stream = await(peer.open(StreamKind.DHT));
        refused(
                ErrorCode.UNSUPPORTED,
                "DHT",
                peer.ask(StreamKind.DHT, new DhtFrame.Ping(), bound)); // It is refused after the first.
        var late = (PeerConnection) Proxy.newProxyInstance(
                getClass().getClassLoader(),
                new Class<?>[] {PeerConnection.class},
                (_, method, _) -> method.getName().equals("open") ? Future.succeededFuture(stream) : "the server");
        refused(
                ErrorCode.UNSUPPORTED,
                "DHT",
                RequestReply.ask((VertxInternal) vertx, late, StreamKind.DHT, new DhtFrame.Ping(), bound));
    }

    @Test
    void closesWithAndWithoutListening() {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = await(QuicEndpoint.open(
                vertx,
                Identity.create(),
                new QuicEndpoint.Settings(null, List.of(), Role.CLIENT, "", null, "test", Protocol.CURRENT)));
        PeerConnection peer = await(client.connect(server.bound()));
        await(client.close());
        assertFalse(peer.isOpen());
        await(server.close());
    }

    @Test
    void bulkBytesArriveWholeOverIpv6Too() throws Exception {
        QuicEndpoint server = open("::1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("::1", Role.NODE, "llama", null, Protocol.CURRENT);
        byte[] piece = new byte[1 << 20];
        new Random(7).nextBytes(piece);
        int count = 32;
        server.onStream(
                StreamKind.PIECES,
                stream -> stream.onFrame(frame -> {
                    var request = assertInstanceOf(PieceFrame.RequestPiece.class, frame);
                    stream.send(new PieceFrame.PieceData(ROOT, request.firstBlock(), ByteBuffer.wrap(piece)));
                }));
        PeerConnection peer = await(client.connect(server.contact()));
        FrameStream stream = await(peer.open(StreamKind.PIECES));
        var expected = new AtomicLong();
        var done = new CountDownLatch(count);
        stream.onFrame(frame -> {
            var data = assertInstanceOf(PieceFrame.PieceData.class, frame);
            assertEquals(expected.getAndAdd(64), data.firstBlock());
            assertEquals(ByteBuffer.wrap(piece), data.data());
            done.countDown();
        });
        for (int i = 0; i < count; i++) {
            stream.send(new PieceFrame.RequestPiece(ROOT, 64L * i, 64));
        }
        assertTrue(done.await(30, TimeUnit.SECONDS), done.getCount() + " pieces missing");
    }

    /** More is sent than a stream takes unread: whoever gives it up, the sender has the rest of its memory back at once. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void nothingWaitsToBeSentOnAStreamThatIsGivenUp(boolean bySender) throws Exception {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        var asked = new CompletableFuture<FrameStream>();
        server.onStream(StreamKind.PIECES, stream -> stream.onFrame(_ -> asked.complete(stream)));
        server.onStream(StreamKind.DHT, stream -> stream.onFrame(_ -> stream.send(new DhtFrame.Pong())));
        PeerConnection peer = await(client.connect(server.contact()));
        FrameStream reader = await(peer.open(StreamKind.PIECES));
        reader.send(new PieceFrame.ListFiles());
        FrameStream sender = asked.get(10, TimeUnit.SECONDS);
        ByteBuffer data = ByteBuffer.allocateDirect(4 << 20);
        var sent = new ArrayList<Future<Void>>();
        for (int i = 0; i < 10; i++) {
            sent.add(sender.send(new PieceFrame.PieceData(ROOT, 0, data.duplicate())));
        }
        await(sent.getFirst());
        (bySender ? sender : reader).reset();
        var failure = assertThrows(CompletionException.class, () -> await(sent.getLast()));
        assertFalse(failure.getCause() instanceof TimeoutException, "it still waits");
        assertEquals(new DhtFrame.Pong(), await(peer.ask(StreamKind.DHT, new DhtFrame.Ping(), Duration.ofSeconds(5))));
    }

    /**
     * An answer's first frame and its end are lost, and the frame between them arrives. quiche then sends that first frame again, and forgets the
     * end. Where the timers run late, other packets are lost, and the end must be heard all the same.
     */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aStreamsEndIsHeardThoughItIsLostWithAnEarlierFrame(boolean askerEndsFirst) throws Exception {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        var closed = new CountDownLatch(2);
        try (UdpPath path = new UdpPath(server.bound(), Conditions.of(0, 300), 1)) {
            BiFunction<Boolean, Supplier<Future<?>>, Future<?>> send = (isLost, packet) -> {
                path.cut(isLost);
                return packet.get().compose(_ -> vertx.timer(10));
            };
            server.onStream(
                    StreamKind.GENERATE,
                    stream -> stream.onClose(closed::countDown)
                            .onFrame(frame -> send.apply(true, () -> stream.send(frame))
                                    .compose(_ -> send.apply(false, () -> stream.send(frame)))
                                    .compose(_ -> send.apply(true, stream::end))
                                    // No acknowledgement passes meanwhile, so both losses are detected at once.
                                    .compose(_ -> vertx.timer(400))
                                    .compose(_ -> send.apply(
                                            false, () -> stream.peer().open(StreamKind.DHT)))));
            FrameStream stream = await(await(client.connect(path.entrance())).open(StreamKind.GENERATE));
            Promise<Void> ended = Promise.promise();
            stream.onClose(closed::countDown).onFrame(_ -> {}).onEnd(ended::complete);
            stream.send(new GenerationFrame.AskState());
            Future<Void> ownEnd = askerEndsFirst ? stream.end() : ended.future().compose(_ -> stream.end());
            await(Future.all(ended.future(), ownEnd));
            assertTrue(closed.await(20, TimeUnit.SECONDS), closed::toString);
        }
    }

    /** Pings go as long as a stream is open, though nobody says a word on it; when nothing answers them, the peer is lost. */
    @Test
    void aSilentPeerIsKeptAndADeadOneIsNoticed() throws Exception {
        var timeout = new QuicEndpoint.Timeouts(
                Duration.ofMillis(1500), Duration.ofMillis(150), Duration.ofMillis(1), Duration.ofSeconds(30));
        QuicEndpoint server = open(timeout);
        server.onStream(StreamKind.STAGE, stream -> stream.onFrame(_ -> {}));
        try (UdpPath path = new UdpPath(server.bound(), Conditions.of(0, 0), 1)) {
            QuicEndpoint client = open(timeout);
            var lost = new CountDownLatch(2);
            client.onPeerLost(_ -> lost.countDown());
            server.onPeerLost(_ -> lost.countDown());
            PeerConnection peer = await(client.connect(path.entrance()));
            FrameStream stream = await(peer.open(StreamKind.STAGE));
            var closed = new CountDownLatch(1);
            stream.onClose(closed::countDown);
            long start = System.nanoTime();
            while (System.nanoTime() - start < timeout.idle().toNanos() * 2) {
                assertFalse(closed.await(100, TimeUnit.MILLISECONDS), "a silent stream was given up");
            }
            assertTrue(peer.isOpen());
            path.close(); // from now on nothing comes through
            assertTrue(closed.await(20, TimeUnit.SECONDS), "nobody notices that the peer is gone");
            assertTrue(lost.await(20, TimeUnit.SECONDS), "one side does not notice");
            assertFalse(peer.isOpen());
        }
    }

    /** Else a peer would be held for two, and kept as one when its connection is gone. */
    @Test
    void whoSaysWelcomeTwiceIsGivenUp() throws Exception {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        var told = new CompletableFuture<PeerConnection>();
        server.onPeer(told::complete);
        var lost = new CountDownLatch(1);
        client.onPeerLost(_ -> lost.countDown());
        PeerConnection peer = await(client.connect(server.bound()));
        ((QuicPeer) told.get(10, TimeUnit.SECONDS)).say(peer.welcome());
        assertTrue(lost.await(10, TimeUnit.SECONDS));
        assertFalse(peer.isOpen());
    }

    @Test
    void onePeerCannotHaveMoreConnectionsThanAllTogether() {
        var timeout = new QuicEndpoint.Timeouts(
                Duration.ofSeconds(60), Duration.ofSeconds(2), Duration.ofSeconds(60), Duration.ofSeconds(30));
        QuicEndpoint server = open(Identity.create(), timeout, 2);
        Identity same = Identity.create();
        assertTrue(await(open(same, timeout, 2).connect(server.bound())).isOpen());
        assertTrue(await(open(same, timeout, 2).connect(server.bound())).isOpen());
        Future<?> third = open(same, timeout, 2).connect(server.bound());
        var failure = assertThrows(CompletionException.class, () -> await(third));
        assertInstanceOf(PeerRefusedException.class, failure.getCause());
    }

    private QuicEndpoint open(String host, Role role, String cluster, @Nullable ClusterSecret secret, String protocol) {
        QuicEndpoint endpoint =
                await(QuicEndpoint.open(vertx, Identity.create(), settings(host, role, cluster, secret, protocol)));
        opened.add(endpoint);
        return endpoint;
    }

    private QuicEndpoint open(QuicEndpoint.Timeouts timeout) {
        return open(Identity.create(), timeout, 8);
    }

    private QuicEndpoint open(Identity identity, QuicEndpoint.Timeouts timeout, int maxTaken) {
        QuicEndpoint endpoint = await(QuicEndpoint.open(
                vertx, identity, settings("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT), timeout, maxTaken));
        opened.add(endpoint);
        return endpoint;
    }

    private static QuicEndpoint.Settings settings(
            String host, Role role, String cluster, @Nullable ClusterSecret secret, String protocol) {
        return new QuicEndpoint.Settings(
                new Endpoint(host, 0), List.of(), role, cluster, secret, "shoal test", protocol);
    }

    private static void refused(ErrorCode code, String text, Future<?> future) {
        var failure = assertThrows(CompletionException.class, () -> await(future));
        var refused = assertInstanceOf(PeerRefusedException.class, failure.getCause());
        assertTrue(refused.getMessage().contains(text), refused.getMessage());
        assertEquals(code, refused.code());
    }

    private static <T> T await(Future<T> future) {
        return future.toCompletionStage()
                .toCompletableFuture()
                .orTimeout(20, TimeUnit.SECONDS)
                .join();
    }

    @Test
    void theFirstFrameChoosesTheVerticleForOthersAndForTheMachineItself() {
        QuicEndpoint machine = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint other = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        var first = new GenerationFrame.StateReport(Hash256.ZERO, CoordinatorState.SERVING, "");
        var second = new GenerationFrame.StateReport(ROOT, CoordinatorState.STANDING_BY, "another leads");
        machine.onStream(StreamKind.GENERATE, stream -> stream.onFrame(_ -> stream.send(first)));
        machine.onStream(
                StreamKind.GENERATE,
                new GenerationFrame.AskState(ROOT)::equals,
                stream -> stream.onFrame(_ -> stream.send(second)));
        for (QuicEndpoint asking : List.of(other, machine)) {
            PeerConnection peer = await(asking.connect(machine.contact()));
            assertEquals(machine.nodeId(), peer.id());
            assertEquals(
                    first, await(peer.ask(StreamKind.GENERATE, new GenerationFrame.AskState(), Duration.ofSeconds(5))));
            assertEquals(
                    second,
                    await(peer.ask(StreamKind.GENERATE, new GenerationFrame.AskState(ROOT), Duration.ofSeconds(5))));
            refused(ErrorCode.UNSUPPORTED, "DHT", peer.ask(StreamKind.DHT, new DhtFrame.Ping(), Duration.ofSeconds(5)));
        }
    }

    @Test
    void answeredStreamsLeaveNoPooledBufferBehind() throws InterruptedException {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        int streams = 300;
        var closed = new CountDownLatch(2 * streams);
        server.onStream(
                StreamKind.GENERATE,
                stream -> stream.onClose(closed::countDown).onFrame(question -> {
                    for (int i = 0; i < 50; i++) {
                        stream.send(question);
                    }
                    stream.send(List.of(new GenerationFrame.AskState(ROOT)));
                    stream.end();
                }));
        PeerConnection peer = await(client.connect(server.contact()));
        long before = pooledBuffers();
        for (int i = 0; i < streams; i++) {
            FrameStream stream = await(peer.open(StreamKind.GENERATE));
            Promise<Void> answered = Promise.promise();
            stream.onClose(closed::countDown)
                    .onFrame(frame -> {
                        if (frame.equals(new GenerationFrame.AskState(ROOT))) {
                            stream.end().onComplete(answered);
                        }
                    })
                    .send(new GenerationFrame.AskState());
            await(answered.future());
        }
        assertTrue(closed.await(10, TimeUnit.SECONDS), closed::toString);
        long kept = pooledBuffers() - before;
        assertTrue(kept < 10 * streams, kept + " buffers are more than the threads' caches hold");
    }

    private static long pooledBuffers() {
        return PooledByteBufAllocator.DEFAULT.metric().directArenas().stream()
                .mapToLong(PoolArenaMetric::numActiveAllocations)
                .sum();
    }

    @ParameterizedTest
    @ValueSource(strings = {"at the last frame", "at the end", "later"})
    void aStreamClosesOnBothSidesWheneverItsSecondEndComes(String when) throws InterruptedException {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        int streams = 200;
        var closed = new CountDownLatch(2 * streams);
        server.onStream(
                StreamKind.GENERATE,
                stream -> stream.onClose(closed::countDown)
                        .onFrame(question -> server.vertx().setTimer(5, _ -> {
                            // By now the question is acknowledged, so only its FIN is left to send.
                            stream.send(question);
                            stream.end();
                        })));
        PeerConnection peer = await(client.connect(server.contact()));
        for (int i = 0; i < streams; i++) {
            Promise<Void> ended = Promise.promise();
            await(client.vertx()
                    .deployVerticle(client.beside(_ -> peer.open(StreamKind.GENERATE)
                            .onSuccess(stream -> {
                                Runnable end = () -> stream.end().onComplete(ended);
                                stream.onClose(closed::countDown).onFrame(_ -> {});
                                switch (when) {
                                    case "at the last frame" -> stream.onFrame(_ -> end.run());
                                    case "at the end" -> stream.onEnd(end);
                                    default -> stream.onEnd(() -> client.vertx().setTimer(5, _ -> end.run()));
                                }
                                stream.send(new GenerationFrame.AskState());
                            }))));
            await(ended.future());
        }
        assertTrue(closed.await(20, TimeUnit.SECONDS), closed::toString);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aStageStreamClosesOnBothSidesWhenItsSenderEnds(boolean chosenByFirstFrame) throws InterruptedException {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        int streams = 20;
        var heardAndClosed = new CountDownLatch(3 * streams);
        Consumer<FrameStream> receiver =
                stream -> stream.onClose(heardAndClosed::countDown).onFrame(_ -> heardAndClosed.countDown());
        if (chosenByFirstFrame) {
            server.onStream(StreamKind.STAGE, _ -> true, receiver);
        } else {
            server.onStream(StreamKind.STAGE, receiver);
        }
        PeerConnection peer = await(client.connect(server.contact()));
        for (int i = 0; i < streams; i++) {
            await(peer.open(StreamKind.STAGE).compose(stream -> {
                // As a stage does, it never reads.
                stream.onClose(heardAndClosed::countDown).send(new BatchFrame.Release(0, 0, List.of(0L)));
                return stream.end();
            }));
        }
        assertTrue(heardAndClosed.await(20, TimeUnit.SECONDS), heardAndClosed::toString);
    }

    @Test
    @Tag("deep")
    @Tag("transfers")
    void aConnectionOutlastsMoreResetsThanItHasStreamsAndKeepsNoneOfThem() throws InterruptedException {
        QuicEndpoint server = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        QuicEndpoint client = open("127.0.0.1", Role.NODE, "llama", null, Protocol.CURRENT);
        var collected = new CountDownLatch(9_900); // Some of the last may still lie in a queue.
        Cleaner cleaner = Cleaner.create();
        server.onStream(
                StreamKind.GENERATE, stream -> cleaner.register(stream.onFrame(stream::send), collected::countDown));
        PeerConnection peer = await(client.connect(server.contact()));
        for (int i = 0; i < 5_000; i++) {
            FrameStream stream = await(peer.open(StreamKind.GENERATE));
            cleaner.register(stream, collected::countDown);
            Promise<Void> closed = Promise.promise();
            stream.onClose(closed::tryComplete).onFrame(_ -> stream.reset()).send(new GenerationFrame.AskState());
            await(closed.future());
        }
        for (int i = 0; i < 20 && !collected.await(2, TimeUnit.SECONDS); i++) {
            System.gc();
        }
        assertEquals(0, collected.getCount());
        assertTrue(peer.isOpen());
    }
}
