package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import io.vertx.core.internal.VertxInternal;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.Introduction;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.PeerInfo;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.config.Home;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Order;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.OtherVersionException;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.PeerRefusedException;

/** Today's Shoal beside one whose protocol has a later number. {@code UpgradeIT} has the last release. */
@Timeout(60)
class UpgradeChannelTest {
    private static final Duration PATIENCE = Duration.ofSeconds(20);
    private static final String LATER = "shoal/1000";
    private static final PeerAuthorizer MEMBERS = new PeerAuthorizer() {
        @Override
        public ByteBuffer membership() {
            return ByteBuffer.wrap(new byte[] {1});
        }

        @Override
        public Right judge(NodeId peer, ByteBuffer membership) {
            return Right.COORDINATE;
        }
    };

    private final Vertx vertx = Vertx.vertx();
    private final BlockingQueue<PeerConnection> met = new LinkedBlockingQueue<>();

    @TempDir
    private Path home;

    @AfterEach
    void close() {
        vertx.close().await();
    }

    private QuicEndpoint open(String software, String protocol, @Nullable PeerAuthorizer admission) {
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0),
                List.of(),
                Role.NODE,
                "swarm",
                null,
                software,
                protocol,
                admission,
                new LocalSecret(Home.of(Map.of("HOME", home.toString())), home));
        QuicEndpoint endpoint =
                QuicEndpoint.open(vertx, Identity.create(), settings).await();
        for (StreamKind kind : List.of(StreamKind.MEMBERS, StreamKind.COMMAND)) {
            endpoint.onStream(kind, stream -> stream.refuse(ErrorCode.INTERNAL, "a verticle was reached"));
        }
        endpoint.onOtherVersions(new PeerNetwork.OtherVersions() {
            @Override
            public void met(PeerConnection machine) {
                met.add(machine);
            }

            @Override
            public void order(FrameStream stream, MembershipFrame.Order order) {
                stream.send(order).onSuccess(_ -> stream.end());
            }
        });
        return endpoint;
    }

    @Test
    void membersKnowEachOthersVersionAndAreNoPeers() throws InterruptedException {
        QuicEndpoint desk = open("shoal 9.0.0", LATER, MEMBERS);
        QuicEndpoint laptop = open("shoal 0.8.0", Protocol.CURRENT, MEMBERS);
        var refusal = assertThrows(
                OtherVersionException.class,
                () -> laptop.connect(desk.contact()).await());
        assertEquals(
                "Shoal 9.0.0 cannot work with Shoal 0.8.0, so on the older machine, run: shoal upgrade",
                refusal.getMessage());
        assertEquals(
                Set.of("shoal 9.0.0", "shoal 0.8.0"),
                Set.of(met.take().software(), met.take().software()));
        assertEquals(List.of(), desk.connected().await());
        assertEquals(List.of(), laptop.connected().await());
    }

    @Test
    void onlyTheOrdersOfAnUpgradePass() {
        QuicEndpoint desk = open("shoal 9.0.0", LATER, MEMBERS);
        PeerConnection channel = OtherVersionException.ofAnyVersion(
                        open("shoal 0.8.0", Protocol.CURRENT, MEMBERS).connect(desk.contact()))
                .await();
        for (Object order : List.of(
                new MemberOrder.Program(),
                new MemberOrder.ProgramPart("lib/shoal.jar", 7),
                new Order.Programs(),
                new Order.ProgramPart("a", "b", 0),
                new Order.Drain(true),
                new Order.Started())) {
            assertEquals(
                    OrderCodec.frame(order),
                    channel.ask(StreamKind.MEMBERS, OrderCodec.frame(order), PATIENCE)
                            .await());
        }
        Frame leave = OrderCodec.frame(new MemberOrder.Leave());
        assertThrows(
                OtherVersionException.class,
                () -> channel.ask(StreamKind.MEMBERS, leave, PATIENCE).await());
        // A peer that asks all the same is refused by the other side.
        assertEquals(
                ErrorCode.VERSION,
                assertInstanceOf(ConnectionFrame.Refused.class, answer(channel, StreamKind.MEMBERS, leave))
                        .code());
        assertEquals(
                ErrorCode.VERSION,
                assertInstanceOf(
                                ConnectionFrame.Refused.class,
                                answer(channel, StreamKind.COMMAND, new MembershipFrame.Envelope("{}")))
                        .code());
    }

    private Frame answer(PeerConnection peer, StreamKind kind, Frame question) {
        return RequestReply.ask((VertxInternal) vertx, peer, kind, question, PATIENCE)
                .otherwise(failure -> new ConnectionFrame.Refused(((PeerRefusedException) failure).code(), ""))
                .await();
    }

    @Test
    void aRoleOfAnotherVersionIsRefusedAtOnce() {
        QuicEndpoint rendezvous = open("shoal 9.0.0", LATER, null);
        var refusal = assertThrows(
                PeerRefusedException.class,
                () -> open("shoal 0.8.0", Protocol.CURRENT, null)
                        .connect(rendezvous.bound())
                        .await());
        assertEquals(ErrorCode.VERSION, refusal.code());
        assertTrue(
                refusal.getMessage().endsWith("Shoal 0.8.0 cannot work with Shoal 9.0.0, so install the same on both."),
                refusal::getMessage);
    }

    /** If this fails, no installed Shoal can upgrade to this one. Change the code, and not these values. */
    @Test
    void itsBytesNeverChange() {
        var at = new Endpoint("a", 1);
        var introduction = new Introduction(true, ByteBuffer.wrap(new byte[] {7}), PeerInfo.NONE);
        String zeros = "00".repeat(Hash256.SIZE_BYTES);
        assertEquals(
                List.of(
                        "0032017301016301016101<hash>010567756573740107",
                        "0136017302016301016101016101<hash>00010567756573740107",
                        "0203020172",
                        "1000",
                        "1100",
                        "40a403027b7d",
                        "40b84045<hash><hash>0101610100",
                        "40b9080000000000000001"),
                Stream.of(
                                new ConnectionFrame.Hello("s", Role.NODE, "c", List.of(at), Hash256.ZERO, introduction),
                                new ConnectionFrame.Welcome(
                                        "s",
                                        Role.COORDINATOR,
                                        "c",
                                        List.of(at),
                                        at,
                                        List.of(),
                                        Hash256.ZERO,
                                        introduction),
                                new ConnectionFrame.Refused(ErrorCode.VERSION, "r"),
                                new DhtFrame.Ping(),
                                new DhtFrame.Pong(),
                                new MembershipFrame.Order("{}"),
                                new ConnectionFrame.PathOffer(Hash256.ZERO, Hash256.ZERO, List.of(at), List.of()),
                                new ConnectionFrame.PunchAt(1))
                        .map(frame -> HexFormat.of()
                                .formatHex(FrameEncoder.toBytes(frame))
                                .replace(zeros, "<hash>"))
                        .toList());
        assertEquals(
                "shoal/2 0 1 12",
                Protocol.UPGRADE + " " + StreamKind.CONTROL.number() + " " + StreamKind.DHT.number() + " "
                        + StreamKind.MEMBERS.number());
        assertEquals(
                List.of(
                        "{'order':'program'}",
                        "{'order':'program-part','path':'p','offset':1}",
                        "{'order':'programs'}",
                        "{'order':'program-part','machine':'m','path':'p','offset':1}",
                        "{'order':'drain','last':true}",
                        "{'order':'started'}",
                        "{'offers':{'m':{'version':'v','built':1,'platform':'o','files':[{'path':'p','size':1,'sha256':'h','executable':true,'portable':true}],'kernels':['k']}}}",
                        "{'base64':'b'}"),
                Stream.of(
                                new MemberOrder.Program(),
                                new MemberOrder.ProgramPart("p", 1),
                                new Order.Programs(),
                                new Order.ProgramPart("m", "p", 1),
                                new Order.Drain(true),
                                new Order.Started(),
                                new Reply.Programs(Map.of(
                                        "m",
                                        new Reply.Program(
                                                "v",
                                                1,
                                                "o",
                                                List.of(new Reply.ProgramFile("p", 1, "h", true, true)),
                                                List.of("k")))),
                                new Reply.ProgramPart("b"))
                        .map(message -> OrderCodec.frame(message).json().replace('"', '\''))
                        .toList());
    }
}
