package shoal.verticles.torrent;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.torrent.TorrentNode.await;
import static shoal.verticles.torrent.spi.RecordingSwarm.on;

import io.vertx.core.Context;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;
import shoal.codec.metainfo.Bencode;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Pieces;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.core.bittorrent.ExtensionHandshake;
import shoal.core.bittorrent.FileSpan;
import shoal.core.bittorrent.MetadataMessage;
import shoal.core.bittorrent.PeerDecoder;
import shoal.core.bittorrent.PeerEncoder;
import shoal.core.bittorrent.PeerMessage;
import shoal.core.bittorrent.PeerMessage.Signal;
import shoal.core.bittorrent.PexMessage;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.environment.Environment;
import shoal.verticles.peer.TorrentPeerSink;
import shoal.verticles.pieces.CapturedLog;
import shoal.verticles.store.ModelFileStore;

/** What one peer can cost the others. The streams are in memory, and no test leaves room or time for a dial. */
class StrangersTest {
    @TempDir
    Path directory;

    private final Vertx vertx = Vertx.vertx();
    private final Context context = vertx.getOrCreateContext();
    private final CapturedLog log = new CapturedLog();

    /** It has more than one piece of 16 KiB. */
    private final TorrentInfo info = TorrentInfo.parse(Bencode.Dict.of(Map.of(
                    "name",
                    new Bencode.Bytes("m.gguf"),
                    "length",
                    new Bencode.Int(1_000 * 16_384),
                    "piece length",
                    new Bencode.Int(16_384),
                    "pieces",
                    Bencode.Bytes.of(new byte[20_000])))
            .encode());

    private final TorrentLink link =
            TorrentLink.parseMagnet("magnet:?xt=urn:btih:" + info.v1Hash()).withInfo(info, Map.of());
    private ModelFileStore store;
    private TorrentNetwork network;
    private TorrentSwarm swarm;
    private int peers;

    @AfterEach
    void close() throws IOException {
        log.close();
        await(vertx.close());
        store.close();
    }

    private void inSwarm(int connections, Runnable test) throws Exception {
        Profile profile = new ProfileReader()
                .set("torrent.public=true")
                .set("torrent.utp=false")
                .set("torrent.connections=" + connections)
                .read();
        store = ModelFileStore.open(directory, BlockHasher.plain());
        on(context, () -> {
            network = new TorrentNetwork(Environment.ofProcess(), vertx, profile, List.of(), null);
            swarm = new TorrentSwarm(
                    link, network, new HeldFiles(vertx, store, CommandBus.install(vertx), profile.upload()), Map.of());
            test.run();
            return null;
        });
    }

    private MemoryStream silent(String host) {
        var stream = new MemoryStream(new Endpoint(host, 1_024 + peers++));
        swarm.connections.begin(stream, null, link.v1Hash(), false);
        return stream;
    }

    private MemoryStream greeted(String host) {
        MemoryStream stream = silent(host);
        say(
                stream,
                PeerMessage.Handshake.of(
                        false,
                        link.v1Hash(),
                        Hash160.sha1(Integer.toString(peers).getBytes(StandardCharsets.UTF_8))));
        return stream;
    }

    private static void say(MemoryStream stream, PeerMessage... messages) {
        stream.receive(PeerEncoder.encode(List.of(messages)));
    }

    private static PeerMessage pex(String host) {
        return new PexMessage(List.of(PeerAddress.of(InetAddress.ofLiteral(host).getAddress(), 7)), List.of())
                .toMessage(2);
    }

    private List<String> toDial() {
        return swarm.connections
                .describe()
                .filter(line -> line.endsWith("(not tried yet)"))
                .toList();
    }

    @Test
    void oneHostCannotKeepAllConnections() throws Exception {
        inSwarm(16, () -> {
            List<MemoryStream> greedy = IntStream.range(0, 16)
                    .mapToObj(i -> silent("2001:db8::" + i))
                    .toList();
            assertEquals(0, greedy.stream().filter(MemoryStream::isClosed).count(), "nobody else wants them");
            assertEquals(14, network.room());
            MemoryStream other = greeted("192.0.2.1");
            assertFalse(other.isClosed());
            assertEquals(1, greedy.stream().filter(MemoryStream::isClosed).count());
            assertTrue(silent("2001:db8::99").isClosed());
            assertFalse(other.isClosed());
        });
    }

    @Test
    void answersThatNobodyReadsAreBoundedForAllPeersTogether() throws Exception {
        inSwarm(16, () -> {
            var requests = new PeerMessage[900];
            Arrays.fill(requests, MetadataMessage.request(0).toMessage(1));
            long held = 0;
            for (int i = 0; i < 8; i++) {
                MemoryStream deaf = greeted("192.0.2." + i);
                say(deaf, new ExtensionHandshake(1, 0, 0, 0, 0, "").toMessage());
                deaf.taken = Promise.<Void>promise().future();
                say(deaf, requests);
                held += deaf.isClosed()
                        ? 0
                        : deaf.written.stream().mapToLong(ByteBuffer::remaining).sum();
            }
            assertTrue(held > 14 << 20 && held < 36 << 20, held + " bytes are held");
        });
    }

    @Test
    void oneReadOfRequestsIsNotAnsweredInOnePiece() throws Exception {
        inSwarm(16, () -> {
            var requests = new PeerMessage[500];
            Arrays.fill(requests, MetadataMessage.request(0).toMessage(1));
            MemoryStream peer = greeted("192.0.2.1");
            say(peer, new ExtensionHandshake(1, 0, 0, 0, 0, "").toMessage());
            say(peer, requests);
            assertFalse(peer.isClosed());
            assertTrue(peer.written.stream().mapToLong(ByteBuffer::remaining).sum() > 500 * 16_384);
            assertTrue(peer.written.stream().allMatch(write -> write.remaining() < 128 << 10));
        });
    }

    @Test
    void oneReadJoinsAFetchOnce() throws Exception {
        inSwarm(16, () -> {
            var joins = new AtomicInteger();
            var fetch = (TorrentPeerSink) Proxy.newProxyInstance(
                    TorrentPeerSink.class.getClassLoader(), new Class<?>[] {TorrentPeerSink.class}, (_, method, _) -> {
                        joins.addAndGet(method.getName().equals("joined") ? 1 : 0);
                        return method.getName().equals("hashCode") ? 0 : null;
                    });
            Pieces pieces = link.info().pieces();
            swarm.fetches().put(fetch, new FileSpan(pieces, pieces, 0, pieces.length()));
            say(
                    greeted("192.0.2.1"),
                    IntStream.range(0, 100)
                            .boxed()
                            .flatMap(_ -> Stream.of(Signal.CHOKE, Signal.HAVE_ALL, Signal.UNCHOKE))
                            .toArray(PeerMessage[]::new));
            assertEquals(1, joins.get());
        });
    }

    @Test
    void droppedPeersDoNotFillTheLog() throws Exception {
        inSwarm(16, () -> IntStream.range(0, 500).forEach(_ -> say(greeted("192.0.2.1"), new PeerMessage.Have(1_000))));
        long lines =
                log.rest().stream().filter(line -> line.contains("dropped")).count();
        assertTrue(lines > 0 && lines < 30, lines + " lines");
    }

    @Test
    void aBanOutlastsANewPeerIdButSparesTheNeighboursAtHome() throws Exception {
        inSwarm(16, () -> {
            greeted("192.0.2.1");
            greeted("192.168.0.1");
            swarm.connections.sessions().forEach(session -> swarm.connections.ban(session, "lies", Long.MAX_VALUE));
            assertEquals(
                    "is banned for now", greeted("192.0.2.1").closed.future().result());
            assertFalse(greeted("192.168.0.1").isClosed());
        });
    }

    @Test
    void aPeerNamesOthersOnlyNowAndThen() throws Exception {
        inSwarm(1, () -> {
            say(
                    greeted("192.0.2.1"),
                    IntStream.range(2, 9).mapToObj(i -> pex("192.0.2." + i)).toArray(PeerMessage[]::new));
            assertEquals(3, toDial().size());
        });
    }

    @Test
    void aCallerFromLoopbackHasNoLocalPortDialled() throws Exception {
        inSwarm(1, () -> {
            MemoryStream forwarded = greeted("127.0.0.1");
            say(
                    forwarded,
                    pex("127.0.0.1"),
                    pex("192.168.0.1"),
                    pex("192.0.2.1"),
                    new ExtensionHandshake(0, 0, 0, 22, 0, "").toMessage());
            forwarded.close("left");
            assertEquals(
                    List.of("192.0.2.1:7 (not tried yet)"),
                    swarm.connections.describe().toList());
        });
    }

    @Test
    void aHangUpAtTheHandshakeWithdrawsTheOfferOfV2WhateverItIsCalled() throws Exception {
        inSwarm(16, () -> {
            var bare = new TorrentSwarm(
                    TorrentLink.parseMagnet("magnet:?xt=urn:btih:" + link.v1Hash()), network, swarm.files, Map.of());
            var offers = new ArrayList<Boolean>();
            for (int i = 0; i < 2; i++) {
                var stream = new MemoryStream(null);
                bare.connections.begin(stream, new Endpoint("192.0.2.1", 7), link.v1Hash(), true);
                say(stream);
                new PeerDecoder()
                        .feed(stream.written.getFirst(), hello -> offers.add(((PeerMessage.Handshake) hello).v2()));
                stream.close("reset the connection");
            }
            assertEquals(List.of(true, false), offers);
        });
    }

    @Test
    void aFaultCostsOnlyItsOwnConnection() throws Exception {
        inSwarm(16, () -> {
            var faulty = new MemoryStream(null);
            network.open(faulty, null, (_, _) -> {
                        throw new IllegalStateException("a test's fault");
                    })
                    .start();
            say(faulty, PeerMessage.Handshake.of(false, link.v1Hash(), link.v1Hash()));
            assertTrue(faulty.isClosed());

            silent("192.0.2.1").onClose(_ -> {
                throw new IllegalStateException("a test's fault");
            });
            MemoryStream next = silent("192.0.2.2");
            network.tick(Long.MAX_VALUE / 2);
            assertTrue(next.isClosed(), "it has sent no handshake");
        });
    }

    @Test
    void tabsKeepHalfOfTheConnectionsWhenOthersWantThem() throws Exception {
        inSwarm(4, () -> {
            List<MemoryStream> tabs =
                    Stream.generate(() -> new MemoryStream(null)).limit(4).toList();
            tabs.forEach(tab -> swarm.connections.begin(tab, null, link.v1Hash(), false));
            assertEquals(
                    List.of(false, false, true),
                    Stream.of("192.0.2.1", "192.0.2.2", "192.0.2.3")
                            .map(host -> silent(host).isClosed())
                            .toList());
            assertEquals(2, tabs.stream().filter(MemoryStream::isClosed).count());
        });
    }

    @Test
    void aPeerThatTricklesTheMetadataLosesItsTurn() throws Exception {
        inSwarm(16, () -> {
            swarm = new TorrentSwarm(TorrentLink.parseMagnet(link.toMagnet()), network, swarm.files, Map.of());
            swarm.metadata.info();
            PeerMessage offer = new ExtensionHandshake(1, 0, TorrentInfo.MAX_BYTES, 0, 0, "").toMessage();
            say(greeted("192.0.2.1"), offer);
            MemoryStream next = greeted("192.0.2.2");
            say(next, offer);
            next.written.clear();
            swarm.tick(StateMachineDriver.nowNanos() + 21_000_000_000L);
            say(next); // A read sends what waits.
            assertEquals(1, next.written.size());
            assertTrue(StandardCharsets.ISO_8859_1
                    .decode(next.written.getFirst())
                    .toString()
                    .contains("msg_typei0e"));
        });
    }
}
