package shoal.verticles.api.routing;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotNull;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpServer;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.PeerInfo;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.ProxyFrame;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.serving.Users;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.HttpResourceBudget;
import shoal.verticles.api.http.SameOriginCheck;
import shoal.verticles.api.requests.InFlightRequests;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.quic.QuicEndpoint;

/** One coordinator asks another, over QUIC on loopback, for what its HTTP server says. */
class CoordinatorProxyServerTest {
    private static final int CHUNK_BYTES = 100;
    private static final int MOST_CHUNKS = 80;
    private static final int ROUNDS = 5;

    private final Vertx vertx = Vertx.vertx();
    private final List<QuicEndpoint> opened = new ArrayList<>();

    @AfterEach
    void close() {
        opened.forEach(endpoint -> await(endpoint.close().otherwiseEmpty()));
        await(vertx.close());
    }

    /** The HTTP server is done before all of it has left by QUIC, at another place each time. */
    @Test
    @Tag("deep")
    @Tag("clients")
    void answersOfAnyLengthArriveWhole() {
        HttpServer http = await(vertx.createHttpServer()
                .requestHandler(request -> {
                    request.response().setChunked(true);
                    for (int i = Integer.parseInt(request.getParam("chunks")); i > 0; i--) {
                        request.response().write(Buffer.buffer(new byte[CHUNK_BYTES]));
                    }
                    request.response().end();
                })
                .listen(0, "127.0.0.1"));
        QuicEndpoint server = open();
        serve(server, http);
        QuicEndpoint client = open();
        for (int i = 0; i < ROUNDS * MOST_CHUNKS; i++) {
            int chunks = i % MOST_CHUNKS;
            assertEquals((long) chunks * CHUNK_BYTES, await(ask(client, server, "/v1/?chunks=" + chunks)));
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"ASK", "COMPUTE", "COORDINATE"})
    void theRequestOfAMemberThatMayNotCoordinateIsMarked(Right right) {
        Promise<String> user = Promise.promise();
        String person = Users.PERSON + "0123456789abcdef";
        Promise<Boolean> marked = Promise.promise();
        HttpServer http = await(vertx.createHttpServer()
                .requestHandler(request -> {
                    marked.complete(CoordinatorProxyServer.asksOnly(request));
                    user.complete(request.getHeader(SameOriginCheck.FORWARDED).split(" ", 2)[1]);
                    request.response().end();
                })
                .listen(0, "127.0.0.1"));
        PeerConnection member = answering(
                PeerConnection.class,
                Map.of(
                        "right",
                        right,
                        "isTrusted",
                        true,
                        "info",
                        new PeerInfo(Set.of(StreamKind.MEMBERS), right, false, false),
                        "isCoordinatorOf",
                        right == Right.COORDINATE,
                        "id",
                        new NodeId(Hash256.ZERO),
                        "cluster",
                        new ProfileReader().read().cluster().name()));
        var ask = new ProxyFrame.ProxiedAsk("GET", "/v1/", "", person, ByteBuffer.allocate(0));
        FrameStream stream = answering(FrameStream.class, Map.of("peer", member, "onFrame", ask, "isFull", false));
        serve(answering(PeerNetwork.class, Map.of("onStream", stream)), http);
        assertEquals(right != Right.COORDINATE, await(marked.future()));
        assertEquals(right == Right.COORDINATE, Users.mayRead(await(user.future()), person));
        assertEquals(person, Users.who(await(user.future())));
    }

    @Test
    void aPrivateSwarmTakesNoJobFromAMember() {
        PeerConnection member =
                answering(PeerConnection.class, Map.of("right", Right.COMPUTE, "isCoordinatorOf", true));
        var refusals = new ArrayList<Object>();
        FrameStream stream = answering(
                FrameStream.class,
                Map.of(
                        "peer",
                        member,
                        "onFrame",
                        ProxyMessageCodec.write(new JobMessage.FinishGeneration("")),
                        "refuse",
                        refusals));
        var metrics = new ApiMetrics();
        new CoordinatorProxyServer(
                        vertx,
                        answering(PeerNetwork.class, Map.of("onStream", stream)),
                        new ProfileReader().read(),
                        null,
                        () -> 0,
                        new LocalJobSubmitter(CommandBus.install(vertx), metrics),
                        new InFlightRequests(),
                        metrics,
                        new HttpResourceBudget())
                .privateWhen(() -> true)
                .start();
        assertEquals(List.of(ErrorCode.NOT_ALLOWED), refusals);
    }

    @Test
    void theJobsOfOtherMachinesShareTheBudget() {
        var held = new LinkedBlockingQueue<Promise<JobMessage.EmbedOutcome>>();
        CommandBus bus = CommandBus.install(vertx);
        bus.answerLocally(BusAddresses.EMBED, _ -> Future.future(held::add));
        var metrics = new ApiMetrics();
        var own = new LocalJobSubmitter(bus, metrics);
        bus.tell(BusAddresses.COORDINATES, "m");
        QuicEndpoint server = open();
        new CoordinatorProxyServer(
                        vertx,
                        server,
                        new ProfileReader().read(),
                        null,
                        () -> 0,
                        own,
                        new InFlightRequests(),
                        metrics,
                        new HttpResourceBudget(100_000, _ -> true))
                .start();
        Future<JobMessage> first = embed(server, "ann", 60_000);
        Promise<JobMessage.EmbedOutcome> computing = assertDoesNotThrow(() -> held.poll(60, TimeUnit.SECONDS));
        assertEquals(
                ErrorCode.BUSY,
                assertInstanceOf(JobMessage.GenerationEvent.Failed.class, await(embed(server, "ben", 60_000)))
                        .code());
        assertInstanceOf(JobMessage.BadRequest.class, await(embed(server, "ben", 90_000)));

        computing.complete(new JobMessage.Embedded(List.of(new float[] {1}), 1, List.of()));
        assertInstanceOf(JobMessage.Embedded.class, await(first), first::toString);
        embed(server, "ben", 60_000);
        assertNotNull(assertDoesNotThrow(() -> held.poll(60, TimeUnit.SECONDS)));
    }

    /** From a new machine. */
    private Future<JobMessage> embed(QuicEndpoint server, String user, int bytes) {
        var job = new JobMessage.Embed(null, List.of(new JobMessage.Prompt.Text("a".repeat(bytes))), false, 1, 0);
        Future<FrameStream> stream = open().connect(server.contact()).compose(peer -> peer.open(StreamKind.PROXY));
        return Future.future(outcome -> new RemoteJobAttempt(vertx, stream, "m", job.by(user), outcome::tryComplete));
    }

    /** Each method returns the value under its name, or hands it to its handler. A list there gets its first argument. */
    @SuppressWarnings("unchecked")
    private static <T> T answering(Class<T> type, Map<String, Object> values) {
        return type.cast(java.lang.reflect.Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, (_, method, arguments) -> {
                    Object value = values.get(method.getName());
                    if (value instanceof List<?> calls) {
                        ((List<Object>) calls).add(arguments[0]);
                        return null;
                    }
                    if (value != null
                            && arguments != null
                            && arguments[arguments.length - 1] instanceof Consumer<?> handler) {
                        ((Consumer<Object>) handler).accept(value);
                        return null;
                    }
                    return value;
                }));
    }

    /** @return how many bytes the answer has */
    private static Future<Long> ask(QuicEndpoint client, QuicEndpoint server, String path) {
        Promise<Long> whole = Promise.promise();
        client.connect(server.contact())
                .compose(peer -> peer.open(StreamKind.PROXY))
                .onFailure(whole::tryFail)
                .onSuccess(stream -> {
                    var bytes = new long[1];
                    stream.onClose(() -> whole.tryFail("it broke after " + bytes[0] + " bytes"));
                    stream.onEnd(() -> {
                        whole.tryComplete(bytes[0]);
                        stream.end();
                    });
                    stream.onFrame(frame -> {
                        if (frame instanceof ProxyFrame.ProxiedBytes(ByteBuffer some)) {
                            bytes[0] += some.remaining();
                        }
                    });
                    stream.send(new ProxyFrame.ProxiedAsk("GET", path, "", "127.0.0.1", ByteBuffer.allocate(0)));
                });
        return whole.future();
    }

    private QuicEndpoint open() {
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0),
                List.of(),
                Role.COORDINATOR,
                new ProfileReader().read().cluster().name(),
                null,
                "test",
                Protocol.CURRENT);
        QuicEndpoint endpoint = await(QuicEndpoint.open(vertx, Identity.create(), settings));
        opened.add(endpoint);
        return endpoint;
    }

    private static <T> T await(Future<T> future) {
        return future.toCompletionStage()
                .toCompletableFuture()
                .orTimeout(60, TimeUnit.SECONDS)
                .join();
    }

    private void serve(PeerNetwork peers, HttpServer http) {
        var metrics = new ApiMetrics();
        var own = new LocalJobSubmitter(CommandBus.install(vertx), metrics);
        new CoordinatorProxyServer(
                        vertx,
                        peers,
                        new ProfileReader().read(),
                        null,
                        http::actualPort,
                        own,
                        new InFlightRequests(),
                        metrics,
                        new HttpResourceBudget())
                .start();
    }
}
