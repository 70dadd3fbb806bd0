package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.quic.Homes.NOWHERE;
import static shoal.verticles.quic.Homes.await;
import static shoal.verticles.quic.Homes.firewall;
import static shoal.verticles.quic.Homes.from;
import static shoal.verticles.quic.Homes.ping;
import static shoal.verticles.quic.Homes.register;
import static shoal.verticles.quic.Homes.shutIn;

import io.netty.buffer.ByteBufUtil;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.vertx.core.Future;
import java.io.DataOutputStream;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.relay.Mark;
import shoal.core.relay.RelayBudget;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.peer.RelayRegistration;

/** Relays, links and tunnels between real endpoints. */
class RelayTest {
    private static final ClusterSecret SECRET = ClusterSecret.of("0123456789abcdef".getBytes());

    private final Homes homes = new Homes();

    @AfterEach
    void close() {
        homes.close();
    }

    /** On all addresses the packets are small, and path MTU discovery is on. */
    @ParameterizedTest
    @ValueSource(strings = {"127.0.0.1", "0.0.0.0"})
    void twoMachinesThatLetNobodyInExchangeBulkThroughTheRelay(String host) throws Exception {
        QuicEndpoint relay = homes.relay();
        QuicEndpoint a = homes.open(Identity.create(), host, Role.NODE, null, null);
        QuicEndpoint b = homes.open(Identity.create(), host, Role.NODE, null, null);
        shutIn(a, relay);
        shutIn(b, relay);
        PeerConnection peer = await(a.connect(b.nodeId()));
        fetch(peer, b, 4, () -> {});
        assertEquals(relay.bound(), peer.way().relay());
        assertEquals(0, peer.traffic().directBytes());
        assertTrue(peer.traffic().relayedBytes() > 4 << 20, peer.traffic().toString());
        assertEquals(
                List.of(host.equals("0.0.0.0") ? Endpoint.of(b.nodeId()) : b.bound()),
                peer.contact().endpoints());
        assertEquals(List.of(), await(relay.connected()), "registrations are no peers of the relay");
    }

    /** QUIC has found its packet size on the first route, and does not look again. */
    @Test
    void aTransferGoesOnWhenItMovesToANarrowerRoute() throws Exception {
        QuicEndpoint wide = homes.relay();
        QuicEndpoint narrow = homes.relay();
        firewall(narrow).passes = packet -> packet.content().readableBytes() <= 1232;
        QuicEndpoint a = homes.open(Identity.create(), "0.0.0.0", Role.NODE, null, null);
        QuicEndpoint b = homes.open(Identity.create(), "0.0.0.0", Role.NODE, null, null);
        shutIn(a, wide, narrow);
        firewall(b).passes = from(wide, narrow);
        register(b, wide);
        Homes.Firewall ofWide = firewall(wide);
        PeerConnection peer = await(a.connect(b.nodeId()));
        fetch(peer, b, 4, () -> {
            b.useRelays(List.of(wide.bound(), narrow.bound()));
            ofWide.passes = _ -> false;
        });
        assertEquals(narrow.bound(), peer.way().relay());
    }

    @Test
    void aPeerBehindARelayOrATunnelIsNeverTakenForLoopback() throws Exception {
        QuicEndpoint relay = homes.relay();
        QuicEndpoint a = homes.node();
        QuicEndpoint b = homes.node();
        Homes.Firewall ofA = shutIn(a, relay);
        Homes.Firewall ofB = shutIn(b, relay);
        var taken = new CompletableFuture<PeerConnection>();
        b.onPeer(taken::complete);
        List<PeerConnection> both = List.of(await(a.connect(b.nodeId())), taken.get(20, TimeUnit.SECONDS));
        for (PeerConnection side : both) {
            assertStranger(side);
            assertNull(side.machineHost());
        }
        ofA.passes = ofB.passes = _ -> true;
        b.advertise(List.of(new Endpoint("127.0.0.1", 9))); // a new address makes them try again at once
        homes.awaitThat(() -> both.stream().allMatch(side -> side.way().isDirect()));
        for (PeerConnection side : both) {
            assertStranger(side);
        }
    }

    private static void assertStranger(PeerConnection side) throws Exception {
        assertFalse(side.isTrusted());
        assertFalse(
                InetAddress.getByName(side.remote().host()).isLoopbackAddress(),
                side.remote().toString());
    }

    @Test
    void aSwarmOfMembersRefusesAStrangerThatComesThroughItsOwnRelay() {
        QuicEndpoint relay = homes.relay();
        QuicEndpoint member = homes.open(Identity.create(), "127.0.0.1", Role.NODE, null, new PeerAuthorizer() {
            @Override
            public ByteBuffer membership() {
                return ByteBuffer.allocate(0);
            }

            @Override
            public Right judge(NodeId peer, ByteBuffer membership) {
                throw new AssertionError("nobody shows one");
            }
        });
        QuicEndpoint stranger = homes.node();
        register(member, relay);
        register(stranger, relay);
        refused(ErrorCode.NOT_ALLOWED, "members only", stranger.connect(member.nodeId()));
        byte[] prefix = Arrays.copyOf(member.nodeId().hash().toBytes(), 10);
        PeerConnection guest = await(stranger.connectAsGuest(prefix, List.of(NOWHERE)));
        assertEquals(member.nodeId(), guest.id());
        refused(
                ErrorCode.NOT_ALLOWED,
                "'guest'",
                guest.ask(StreamKind.DHT, new DhtFrame.Ping(), Duration.ofSeconds(20)));
    }

    @Test
    void aToolThatDoesNotListenDialsThroughTheRelayAndDisplacesNobody() {
        QuicEndpoint relay = homes.relay();
        QuicEndpoint a = homes.node();
        QuicEndpoint b = homes.node();
        QuicEndpoint tool = homes.open(a.identity(), null, Role.CLIENT, null, null);
        shutIn(a, relay);
        shutIn(b, relay);
        shutIn(tool, relay);
        QuicEndpoint other = homes.node();
        shutIn(other, relay);
        assertEquals(new DhtFrame.Pong(), ping(await(tool.connect(b.nodeId()))));
        assertEquals(Role.NODE, await(other.connect(a.nodeId())).role());
    }

    @Test
    void hintsRaceAndCallersShareTheAttempt() {
        QuicEndpoint a = homes.node();
        QuicEndpoint b = homes.node();
        QuicEndpoint another = homes.node();
        var hellos = new AtomicInteger();
        b.onPeer(_ -> hellos.incrementAndGet());
        var dead = List.of(NOWHERE, new Endpoint("127.0.0.2", 9), another.bound());
        Future<PeerConnection> first = a.connect(new Contact(b.nodeId(), dead));
        Future<PeerConnection> second = a.connect(new Contact(b.nodeId(), List.of(NOWHERE, b.bound())));
        assertSame(await(first), await(second));
        assertEquals(new DhtFrame.Pong(), ping(await(first)));
        assertEquals(1, hellos.get());
        assertEquals(List.of(), await(another.connected()), "the wrong machine hears no hello");
    }

    @Test
    void aRelayWithASecretServesOnlyItsClusterUnlessItIsOpen() {
        QuicEndpoint closed = homes.relay(SECRET, Homes.UNLIMITED);
        QuicEndpoint open = homes.relay(SECRET, new RelayPolicy(true, 1, RelayBudget.Limits.NONE));
        QuicEndpoint plain = homes.node();
        QuicEndpoint stranger = homes.node();
        stranger.useRelays(List.of(closed.bound(), open.bound(), plain.bound(), stranger.bound()));
        refused(ErrorCode.NOT_ALLOWED, "relay.open", stranger.awaitRelay(closed.bound()));
        refused(ErrorCode.UNSUPPORTED, "is no relay", stranger.awaitRelay(plain.bound()));
        assertEquals(
                new RelayRegistration(open.bound(), open.nodeId(), stranger.bound(), false),
                await(stranger.awaitRelay(open.bound())));
        assertEquals(
                stranger.nodeId(), await(stranger.awaitRelay(stranger.bound())).id());
        QuicEndpoint friend = homes.open(Identity.create(), "127.0.0.1", Role.NODE, SECRET, null);
        register(friend, closed);
        friend.useRelays(List.of(open.bound()));
        refused(ErrorCode.BUSY, "relay.machines", friend.awaitRelay(open.bound()));
    }

    @Test
    void anUnknownPeerIsSaidAtOnce() {
        QuicEndpoint a = homes.node();
        register(a, homes.relay());
        refused(ErrorCode.LOST, "no relay knows", a.connect(Identity.create().nodeId()));
    }

    @Test
    void aRelayReachesItsOwnMachinesAndTheyReachIt() {
        QuicEndpoint relay = homes.relay();
        QuicEndpoint a = homes.node();
        QuicEndpoint b = homes.node();
        shutIn(a, relay);
        shutIn(b, relay);
        for (PeerConnection peer : List.of(await(relay.connect(a.nodeId())), await(b.connect(relay.nodeId())))) {
            assertEquals(new DhtFrame.Pong(), ping(peer));
            assertTrue(peer.way().isDirect(), peer.way().toString());
        }
    }

    /** An eavesdropper knows the ticket, and repeats datagrams of the machine from its own address. */
    @Test
    void copiedDatagramsNeitherPassNorMoveARegistration() throws Exception {
        QuicEndpoint relay = homes.relay();
        QuicEndpoint a = homes.node();
        QuicEndpoint b = homes.node();
        var copies = new CopyOnWriteArrayList<byte[]>();
        firewall(relay).passes = packet -> {
            if (from(a).test(packet) && !NatDatagramCodec.isQuic(packet.content())) {
                copies.add(ByteBufUtil.getBytes(packet.content()));
            }
            return true;
        };
        shutIn(a, relay);
        Homes.Firewall ofB = shutIn(b, relay);
        PeerConnection peer = await(a.connect(b.nodeId()));
        long forgedLink = 0x1234_5678_9abcL;
        var forged = new AtomicInteger();
        ofB.passes = from(relay).and(packet -> {
            if (Homes.is(NatDatagramCodec.DELIVER, packet)
                    && NatDatagramCodec.link(packet.content().slice()) == forgedLink) {
                forged.incrementAndGet();
            }
            return true;
        });
        try (var socket = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            for (byte[] copy : copies) {
                ByteBuffer bytes = ByteBuffer.wrap(copy);
                if (copy[0] == NatDatagramCodec.SEND) {
                    bytes.putLong(19, forgedLink);
                }
                socket.send(new DatagramPacket(
                        copy,
                        copy.length,
                        socket.getLocalAddress(),
                        relay.bound().port()));
                if (copy[0] == NatDatagramCodec.BIND) { // and with a counter that is new
                    bytes.putLong(9, bytes.getLong(9) + 1000);
                    socket.send(new DatagramPacket(
                            copy,
                            copy.length,
                            socket.getLocalAddress(),
                            relay.bound().port()));
                }
            }
            assertEquals(new DhtFrame.Pong(), ping(peer));
            assertEquals(0, forged.get());
            socket.setSoTimeout(1);
            assertThrows(SocketTimeoutException.class, () -> socket.receive(new DatagramPacket(new byte[2048], 2048)));
        }
    }

    @Test
    void aMachineThatHasSpentItsBytesGetsNoMoreThrough() throws Exception {
        QuicEndpoint relay = homes.relay(null, new RelayPolicy(false, 16, new RelayBudget.Limits(0, 0, 0, 200_000)));
        QuicEndpoint a = homes.node();
        QuicEndpoint b = homes.node();
        Homes.Firewall ofB = shutIn(b, relay);
        shutIn(a, relay);
        var spent = new CountDownLatch(1);
        ofB.passes = from(relay).and(packet -> {
            if (Homes.is(NatDatagramCodec.BOUND, packet)
                    && (packet.content().slice().getByte(NatDatagramCodec.BIND_SEALED_BYTES)
                                    & NatDatagramCodec.IS_SPENT)
                            != 0) {
                spent.countDown();
            }
            return true;
        });
        b.onStream(
                StreamKind.PIECES,
                stream -> stream.onFrame(
                        _ -> stream.send(new PieceFrame.PieceData(Hash256.ZERO, 0, ByteBuffer.allocate(1 << 20)))));
        PeerConnection peer = await(a.connect(b.nodeId()));
        await(peer.open(StreamKind.PIECES)).onFrame(_ -> {}).send(new PieceFrame.ListFiles());
        assertTrue(spent.await(20, TimeUnit.SECONDS));
        assertTrue(peer.traffic().relayedBytes() < 300_000, peer.traffic().toString());
    }

    @Test
    void aConnectionMovesToTheDirectWayAndBackInTheMidstOfATransfer() throws Exception {
        QuicEndpoint relay = homes.relay();
        QuicEndpoint a = homes.node();
        QuicEndpoint b = homes.node();
        register(a, relay);
        register(b, relay);
        Homes.Firewall ofA = firewall(a);
        PeerConnection peer = await(a.connect(b.nodeId()));
        homes.awaitThat(() -> peer.way().isDirect());
        assertEquals("127.0.0.1", peer.machineHost());
        fetch(peer, b, 8, () -> ofA.passes = from(relay));
        homes.awaitThat(() -> !peer.way().isDirect());
        assertEquals("the direct path has stopped working", peer.way().why());
        assertTrue(peer.traffic().directBytes() > 1 << 20, peer.traffic().toString());
        assertTrue(peer.traffic().relayedBytes() > 1 << 20, peer.traffic().toString());
    }

    @Test
    void anotherRelayTakesOverFromOneThatFallsSilent() {
        QuicEndpoint one = homes.relay();
        QuicEndpoint two = homes.relay();
        QuicEndpoint onlyOfA = homes.relay();
        QuicEndpoint a = homes.node();
        QuicEndpoint b = homes.node();
        shutIn(a, onlyOfA, one, two);
        shutIn(b, one, two);
        PeerConnection peer = await(a.connect(b.nodeId()));
        assertEquals(new DhtFrame.Pong(), ping(peer));
        boolean first = one.bound().equals(peer.way().relay());
        firewall(first ? one : two).passes = _ -> false;
        assertEquals(new DhtFrame.Pong(), ping(peer));
        homes.awaitThat(() -> (first ? two : one).bound().equals(peer.way().relay()));
    }

    @Test
    void aRelayThatLeadsToTheWrongPeerCostsOnlyThatAttempt() {
        QuicEndpoint liar = homes.relay();
        QuicEndpoint a = homes.node();
        QuicEndpoint b = homes.node();
        QuicEndpoint impostor = homes.node();
        Mark wrong = Mark.of(impostor.nodeId(), Hash256.ZERO);
        firewall(liar).passes = packet -> {
            if (Homes.is(NatDatagramCodec.SEND, packet) && from(a).test(packet)) {
                var bytes = packet.content().slice();
                NatDatagramCodec.readdress(bytes, NatDatagramCodec.SEND, NatDatagramCodec.ticket(bytes), wrong);
            }
            return true;
        };
        register(a, liar);
        register(impostor, liar);
        refused(ErrorCode.LOST, "not " + b.nodeId().toShortHex(), a.connect(b.nodeId()));
        assertEquals(List.of(), await(impostor.connected()));
        QuicEndpoint honest = homes.relay();
        register(a, liar, honest);
        register(b, honest);
        assertEquals(b.nodeId(), await(a.connect(b.nodeId())).id());
    }

    @Test
    void whereNoUdpComesInTheRelayIsUsedOverTcp() throws Exception {
        QuicEndpoint relay = homes.relay();
        QuicEndpoint shut = homes.node();
        QuicEndpoint b = homes.node();
        firewall(shut).passes = _ -> false;
        register(shut, relay);
        register(b, relay);
        assertTrue(await(shut.awaitRelay(relay.bound())).tcp());
        PeerConnection peer = await(shut.connect(b.nodeId()));
        fetch(peer, b, 4, () -> {});
        assertEquals("relay " + relay.bound() + " over TCP", peer.way().toString());

        var taken = new CompletableFuture<PeerConnection>();
        relay.onPeer(taken::complete);
        PeerConnection byAddress = await(shut.connect(relay.bound()));
        assertEquals(new DhtFrame.Pong(), ping(byAddress));
        for (PeerConnection side : List.of(byAddress, taken.get(20, TimeUnit.SECONDS))) {
            assertEquals("direct over TCP", side.way().toString());
            assertStranger(side);
            assertNull(side.machineHost());
        }
    }

    @Test
    void noiseOnBothPortsOfARelayHarmsNoConnection() throws Exception {
        QuicEndpoint relay = homes.relay();
        QuicEndpoint a = homes.node();
        QuicEndpoint b = homes.node();
        shutIn(a, relay);
        shutIn(b, relay);
        PeerConnection peer = await(a.connect(b.nodeId()));
        var thrown = new CopyOnWriteArrayList<Throwable>();
        relay.routing().underlay().socket().pipeline().addLast(new ChannelInboundHandlerAdapter() {
            @Override
            public void exceptionCaught(ChannelHandlerContext context, Throwable failure) {
                thrown.add(failure);
            }
        });
        var random = new Random(11);
        InetAddress host = InetAddress.getLoopbackAddress();
        try (var udp = new DatagramSocket(0, host);
                var tcp = new Socket(host, relay.bound().port())) {
            var out = new DataOutputStream(tcp.getOutputStream());
            for (int size : new int[] {0, 1, 8, 9, 18, 26, 27, 28, 59, 60, 61, 1227, 1500}) {
                for (int first : new int[] {0, 1, 2, 3, 4, 5, 6, 7, 8, 0x3f, 0x40, 0x80, 0xc0}) {
                    byte[] noise = new byte[Math.max(size, NatDatagramCodec.HEAD_BYTES)];
                    random.nextBytes(noise);
                    noise[0] = (byte) first;
                    System.arraycopy(relay.nodeId().hash().toBytes(), 0, noise, 9, Mark.SIZE_BYTES);
                    udp.send(new DatagramPacket(noise, size, host, relay.bound().port()));
                    out.writeShort(size);
                    out.write(noise, 0, size);
                }
            }
            out.writeShort(0xffff);
            tcp.setSoTimeout(10_000); // shorter than the tunnel's idle time
            tcp.getInputStream().readAllBytes();
        }
        assertEquals(new DhtFrame.Pong(), ping(peer));
        assertEquals(List.of(), thrown);
    }

    @Test
    void aRelayTellsWhetherStrangersGetIn() {
        QuicEndpoint relay = homes.relay();
        QuicEndpoint a = homes.open(Identity.create(), "0.0.0.0", Role.CLIENT, null, null);
        var outer = new Endpoint("127.0.0.1", a.bound().port());
        assertEquals(
                new NatProbeResult(outer, "", "", NatProbeResult.Mapping.NONE, NatProbeResult.Strangers.GET_IN, 1452),
                await(a.checkNetwork(relay.bound())));
        firewall(a).passes = from(relay);
        assertEquals(
                NatProbeResult.Strangers.DROPPED,
                await(a.checkNetwork(relay.bound())).strangers());
    }

    /** Asks for one MiB after the other, checks each, and does something after half of them. */
    private static void fetch(PeerConnection peer, QuicEndpoint from, int count, Runnable halfway) throws Exception {
        byte[] piece = new byte[1 << 20];
        new Random(7).nextBytes(piece);
        from.onStream(
                StreamKind.PIECES,
                stream -> stream.onFrame(
                        _ -> stream.send(new PieceFrame.PieceData(Hash256.ZERO, 0, ByteBuffer.wrap(piece)))));
        FrameStream stream = await(peer.open(StreamKind.PIECES));
        var left = new CountDownLatch(count);
        stream.onFrame(frame -> {
            assertEquals(ByteBuffer.wrap(piece), ((PieceFrame.PieceData) frame).data());
            left.countDown();
            if (left.getCount() > 0) {
                stream.send(new PieceFrame.ListFiles());
            }
            if (left.getCount() == count / 2) {
                halfway.run();
            }
        });
        stream.send(new PieceFrame.ListFiles());
        assertTrue(left.await(30, TimeUnit.SECONDS), left.getCount() + " pieces missing");
    }

    private static void refused(ErrorCode code, String text, Future<?> future) {
        var failure = assertThrows(CompletionException.class, () -> await(future));
        var refused = assertInstanceOf(PeerRefusedException.class, failure.getCause());
        assertTrue(refused.getMessage().contains(text), refused.getMessage());
        assertEquals(code, refused.code());
    }
}
