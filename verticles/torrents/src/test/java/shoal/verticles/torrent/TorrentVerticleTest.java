package shoal.verticles.torrent;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.torrent.TorrentNode.await;

import com.sun.net.httpserver.HttpServer;
import io.vertx.core.Future;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.SplittableRandom;
import java.util.concurrent.CompletionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Bencode;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.core.bittorrent.PeerMessage;
import shoal.core.bittorrent.PeerMessage.Block;
import shoal.core.bittorrent.PeerMessage.Signal;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.pieces.CapturedLog;
import shoal.verticles.store.FileHasher;
import shoal.verticles.store.StoredFile;
import shoal.verticles.store.TorrentMetadataCache;

/** Real sockets and stores, with clients that misbehave. TorrentClientsIT has the clients that people use. */
class TorrentVerticleTest {
    @TempDir
    Path directory;

    private final byte[] bytes = random(1_000_003);
    private final ArrayDeque<AutoCloseable> open = new ArrayDeque<>();
    private final CapturedLog log = closing(new CapturedLog());
    private Path file;
    private Metainfo metainfo;
    private TorrentMetadataCache.Variants torrents;

    @BeforeEach
    void makeTheFile() throws IOException {
        file = Files.write(directory.resolve("model.bin"), bytes);
        metainfo = new FileHasher(BlockHasher.plain()).hash(file);
        torrents = TorrentMetadataCache.Variants.of(metainfo, FileHasher.sha1s(file, metainfo.pieces()));
    }

    @AfterEach
    void closeAll() throws Exception {
        while (!open.isEmpty()) {
            open.pop().close();
        }
    }

    private static byte[] random(int size) {
        var bytes = new byte[size];
        new SplittableRandom(size).nextBytes(bytes);
        return bytes;
    }

    private <T extends AutoCloseable> T closing(T resource) {
        open.push(resource);
        return resource;
    }

    private TorrentNode node(String... settings) throws IOException {
        return closing(new TorrentNode(directory.resolve("taker"), List.of(), List.of(), settings));
    }

    private TorrentNode seeder(String... settings) throws IOException {
        TorrentNode seeder = closing(new TorrentNode(directory.resolve("seeder"), List.of(file), List.of(), settings));
        await(seeder.bus.ask(BusAddresses.LINK_OF, metainfo.piecesRoot()));
        return seeder;
    }

    private ScriptedClient client(TorrentLink link) throws IOException {
        return closing(new ScriptedClient(link.info(), bytes));
    }

    private static TorrentLink from(TorrentLink link, Endpoint... peers) {
        return link.with(List.of(), List.of(peers), List.of());
    }

    /** The link as another program would write it: one hash and nothing else. */
    private static TorrentLink bare(TorrentLink link, Endpoint... peers) {
        return from(TorrentLink.parseMagnet(link.toMagnet().replaceFirst("&.*", "")), peers);
    }

    private void assertArrived(TransferMessage.FileFetched fetched) throws IOException {
        assertArrayEquals(bytes, Files.readAllBytes(fetched.path()));
        assertEquals(metainfo.piecesRoot(), fetched.piecesRoot());
    }

    private static String failure(Executable doomed) {
        return assertThrows(CompletionException.class, doomed).getCause().getMessage();
    }

    @Test
    void aBareLinkGetsMetadataAndTreeFromTheWire() throws IOException {
        Endpoint seeder = seeder("torrent.public=true").torrentAddress();
        TorrentNode taker = node();
        assertEquals(List.of(metainfo), taker.open(bare(torrents.hybrid(), seeder)));
        TransferMessage.FileFetched fetched = await(taker.begin(metainfo));
        assertArrived(fetched);
        assertEquals(
                Map.of("rendezvous", 0L, "peers", 0L, "http", 0L, "local", 0L, "torrent", (long) bytes.length),
                TransferMessage.Source.named(fetched.bytesBySource()));
        assertEquals(0, taker.torrents.port(), "a process that is not public does not listen");
    }

    @Test
    void shoalsPeersServeTheHybridsHashBesideTheOldOne() throws IOException {
        TorrentNode seeder = seeder();
        TorrentNode taker =
                closing(new TorrentNode(directory.resolve("taker"), List.of(), List.of(seeder.quicAddress())));
        assertArrived(taker.fetch(TorrentLink.parseMagnet(
                "magnet:?xt=urn:btmh:1220" + torrents.hybrid().v2Hash())));
        assertEquals(1, seeder.store.list().size());
    }

    @Test
    void aForeignPieceLengthDoesNotKeepShoalsPeersOut() throws IOException {
        var tree = new MerkleTree(new Pieces(bytes.length, 16_384));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        Metainfo finer = Metainfo.of("model.bin", tree.finish());
        TorrentNode taker = closing(new TorrentNode(
                directory.resolve("taker"), List.of(), List.of(seeder().quicAddress()), "torrent.stallSeconds=20"));
        assertArrived(taker.fetch(TorrentLink.of(TorrentInfo.v2(finer), finer)));
    }

    @Test
    void aV1TorrentIsTakenWithAWarningAndFoundAgainWithoutAPeer() throws IOException {
        ScriptedClient client = client(torrents.v1());
        try (var taker = new TorrentNode(directory.resolve("taker"), List.of(), List.of())) {
            assertArrived(taker.fetch(bare(torrents.v1(), client.address())));
            assertEquals(
                    List.of(metainfo),
                    taker.store.list().stream().map(StoredFile::metainfo).toList());
        }
        log.awaitLine("model.bin comes from a v1 torrent: only SHA-1 vouches for it.*" + metainfo.piecesRoot() + ".*");
        assertEquals(bytes.length, client.askedBytes.get(), "no byte travels twice");
        assertEquals(List.of(metainfo), node().open(bare(torrents.v1())));
    }

    @Test
    void aHybridWhoseTreeNobodyGivesIsConfirmedByItsRoot() throws IOException {
        assertArrived(
                node().fetch(bare(torrents.hybrid(), client(torrents.hybrid()).address())));
        log.awaitLine(".*No peer gives the v2 tree of model.bin.*");
        assertEquals(
                List.of(),
                log.rest().stream().filter(line -> line.contains("only SHA-1")).toList());
    }

    @Test
    void v1PiecesThatAreNotTheRootsAreDeleted() throws IOException {
        TorrentNode taker = node();
        TorrentLink link =
                bare(torrents.v1(), client(torrents.v1()).address()).withShoalHash(Hash256.sha256(new byte[1]));
        String said = failure(() -> taker.fetch(link));
        assertTrue(said.contains("not the one that was asked for. It was deleted"), said);
        assertEquals(List.of(), taker.store.list());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aClientWithCorruptPiecesIsDroppedAndNothingOfItIsWritten(boolean v1) throws IOException {
        TorrentLink link = v1 ? bare(torrents.v1()) : torrents.hybrid();
        ScriptedClient liar = client(v1 ? torrents.v1() : link);
        liar.script = message -> List.of(
                message instanceof PeerMessage.Piece(Block block, ByteBuffer _)
                        ? new PeerMessage.Piece(block, ByteBuffer.allocate(block.size()))
                        : message);
        TorrentNode taker = node();
        Metainfo begun = taker.open(from(link, liar.address())).getFirst();
        Future<TransferMessage.FileFetched> fetching = taker.begin(begun);
        log.awaitLine(".*dropped Scripted at " + liar.address() + ": piece \\d+ does not match its hash");
        assertEquals(0, taker.store.find(begun.piecesRoot()).orElseThrow().heldBytes());
        taker.open(from(link, client(v1 ? torrents.v1() : link).address()));
        assertArrived(await(fetching));
    }

    @ParameterizedTest
    @ValueSource(strings = {"leaves", "chokes", "rejects"})
    void aPeerThatStopsInAPieceLosesNothing(String how) throws IOException {
        ScriptedClient client = client(torrents.hybrid());
        var blocks = new AtomicInteger();
        client.script = message -> !(message instanceof PeerMessage.Piece piece) || blocks.incrementAndGet() != 22
                ? List.of(message)
                : switch (how) {
                    case "chokes" -> List.of(Signal.CHOKE, Signal.UNCHOKE);
                    case "rejects" -> List.of(new PeerMessage.Reject(piece.block()));
                    default -> null;
                };
        assertArrived(node().fetch(from(torrents.hybrid(), client.address())));
        assertTrue(
                client.askedBytes.get() <= bytes.length + 30 * Pieces.BLOCK_SIZE,
                "only what was under way is asked for again: " + client.askedBytes);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "d8:msg_typei1e5:piecei0eeother | its metadata does not match the hash",
                "d8:msg_typei1e5:pie | bencoded string at byte 14 has 5 bytes, only 3 follow"
            })
    void wrongMetadataIsToldAndAnotherPeerIsAsked(String payload, String words) throws IOException {
        ScriptedClient liar = client(torrents.v1());
        liar.script = message -> List.of(
                message instanceof PeerMessage.Extended(int id, byte[] _) && id == 1
                        ? new PeerMessage.Extended(1, payload.getBytes(StandardCharsets.UTF_8))
                        : message);
        TorrentNode taker = node();
        Future<List<Metainfo>> first = taker.bus.ask(
                BusAddresses.OPEN_TORRENT, new TransferMessage.OpenTorrent(bare(torrents.v1(), liar.address()), null));
        log.awaitLine(".*dropped Scripted at " + liar.address() + ": " + words);
        taker.open(bare(torrents.v1(), client(torrents.v1()).address()));
        assertArrived(await(taker.begin(await(first).getFirst())));
    }

    @Test
    void aPublicMachineSeedsOnlyWhatItWasToldToPublish() throws IOException {
        Path pulled = Files.write(directory.resolve(TorrentNode.UNNAMED), random(100_000));
        Metainfo unnamed = new FileHasher(BlockHasher.plain()).hash(pulled);
        TorrentNode seeder = closing(
                new TorrentNode(directory.resolve("seeder"), List.of(pulled, file), List.of(), "torrent.public=true"));
        await(seeder.bus.ask(BusAddresses.LINK_OF, metainfo.piecesRoot()));
        TorrentLink link = TorrentMetadataCache.Variants.of(unnamed, FileHasher.sha1s(pulled, unnamed.pieces()))
                .hybrid();

        assertTrue(failure(() -> await(seeder.bus.ask(BusAddresses.LINK_OF, unnamed.piecesRoot())))
                .contains("only the models"));
        try (var caller = new Socket(InetAddress.getLoopbackAddress(), seeder.torrents.port())) {
            caller.getOutputStream()
                    .write("\023BitTorrent protocol\0\0\0\0\0\0\0\0".getBytes(StandardCharsets.ISO_8859_1));
            caller.getOutputStream().write(HexFormat.of().parseHex(String.valueOf(link.v1Hash()) + "2d".repeat(20)));
            assertEquals(-1, caller.getInputStream().read());
        }
        assertArrived(node().fetch(bare(torrents.hybrid(), seeder.torrentAddress())));
    }

    @Test
    void peersTellEachOtherOfTheSeeder() throws IOException {
        TorrentLink link = bare(torrents.hybrid(), seeder("torrent.public=true").torrentAddress());
        TorrentNode empty =
                closing(new TorrentNode(directory.resolve("empty"), List.of(), List.of(), "torrent.public=true"));
        empty.open(link);
        assertArrived(node("torrent.public=true").fetch(bare(torrents.hybrid(), empty.torrentAddress())));
    }

    @Test
    void aLinksTrackerIsNotContactedUnlessTheProcessIsPublic() throws IOException {
        var asked = new LinkedBlockingQueue<String>();
        HttpServer tracker = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        tracker.createContext("/", exchange -> {
            asked.add(exchange.getRequestURI().getPath());
            exchange.sendResponseHeaders(404, -1);
        });
        tracker.start();
        open.push(() -> tracker.stop(0));
        for (String name : List.of("private", "public")) {
            try (var taker = new TorrentNode(
                    directory.resolve(name), List.of(), List.of(), "torrent.public=" + name.equals("public"))) {
                URI address =
                        URI.create("http://127.0.0.1:" + tracker.getAddress().getPort() + "/" + name + "/announce");
                assertArrived(taker.fetch(torrents.hybrid()
                        .with(
                                List.of(address),
                                List.of(client(torrents.hybrid()).address()),
                                List.of())));
                if (name.equals("public")) {
                    assertEquals("/public/announce", assertDoesNotThrow(() -> asked.poll(60, TimeUnit.SECONDS)));
                }
            }
        }
    }

    @Test
    void aFailureNamesWhoWasAsked() throws IOException {
        ScriptedClient miser = client(torrents.hybrid());
        miser.script = message -> message == Signal.UNCHOKE ? List.of() : List.of(message);
        TorrentNode taker = node("torrent.stallSeconds=3");
        String said = failure(() -> taker.fetch(from(torrents.hybrid(), miser.address())));
        assertTrue(said.contains("Asked: Scripted at " + miser.address() + " (has 16 pieces and gives none)"), said);
    }

    @Test
    void aClientThatOnlyTakesIsServedAndOneThatAsksForNonsenseIsDropped() throws IOException {
        Endpoint seeder = seeder("torrent.public=true").torrentAddress();
        var block = new Block(3, 5, 20_000);
        var got = new ArrayList<ByteBuffer>();
        try (var socket = new Socket(seeder.host(), seeder.port())) {
            var hello = PeerMessage.Handshake.of(false, torrents.v1().v1Hash(), Hash160.sha1(new byte[0]));
            ScriptedClient.converse(
                    socket, List.of(hello, Signal.INTERESTED, new PeerMessage.Request(block)), message -> {
                        if (message instanceof PeerMessage.Piece piece) {
                            got.add(ByteBuffer.allocate(block.size())
                                    .put(piece.data())
                                    .flip());
                            return List.of(new PeerMessage.Request(new Block(16, 0, 1)));
                        }
                        return List.of();
                    });
        }
        assertEquals(List.of(ByteBuffer.wrap(bytes, 3 * 65_536 + 5, 20_000)), got);
        log.awaitLine(".*dropped .*: it asks for 1 bytes at 0 of piece 16, which the torrent does not have");
    }

    @Test
    void noPieceOvertakesThePieceLayerThatAClientAsksForInParts() throws IOException {
        Endpoint seeder = seeder("torrent.public=true").torrentAddress();
        IntFunction<PeerMessage> twoHashes =
                first -> new PeerMessage.HashRequest(new PeerMessage.HashRange(metainfo.piecesRoot(), 2, first, 2, 0));
        var hashes = new AtomicInteger();
        var pieces = new AtomicInteger();
        try (var socket = new Socket(seeder.host(), seeder.port())) {
            var hello = PeerMessage.Handshake.of(true, torrents.hybrid().v1Hash(), Hash160.sha1(new byte[0]));
            var request = new PeerMessage.Request(new Block(0, 0, 1));
            ScriptedClient.converse(socket, List.of(hello, Signal.INTERESTED, request), message -> switch (message) {
                case PeerMessage.Hashes _ ->
                    hashes.addAndGet(2) < 16 ? List.of(twoHashes.apply(hashes.get())) : List.of();
                // The first pieces warm the seeder up, or it would be too slow to overtake anything.
                case PeerMessage.Piece _ when pieces.incrementAndGet() < 100 -> List.of(request);
                case PeerMessage.Piece _ -> pieces.get() == 100 ? List.of(twoHashes.apply(0), request) : null;
                default -> List.of();
            });
        }
        assertEquals(16, hashes.get());
    }

    /** A v1 torrent of a folder, in pieces of 32 KiB. A name that begins with .pad is padding. */
    private static TorrentInfo folder(SequencedMap<String, byte[]> files, ByteWriter content) {
        var list = new ArrayList<Bencode>();
        files.forEach((path, data) -> {
            content.putBytes(data);
            list.add(Bencode.Dict.of(Map.of(
                    "length",
                    new Bencode.Int(data.length),
                    "attr",
                    Bencode.Bytes.ofText(path.startsWith(".pad") ? "p" : ""),
                    "path",
                    new Bencode.Items(Stream.of(path.split("/"))
                            .<Bencode>map(Bencode.Bytes::ofText)
                            .toList()))));
        });
        byte[] all = content.toBytes();
        var sha1s = new ByteWriter();
        for (int at = 0; at < all.length; at += 32_768) {
            sha1s.putBytes(Hash160.sha1(Arrays.copyOfRange(all, at, Math.min(all.length, at + 32_768)))
                    .toBytes());
        }
        return TorrentInfo.parse(Bencode.Dict.of(Map.of(
                        "name",
                        Bencode.Bytes.ofText("my models"),
                        "piece length",
                        new Bencode.Int(32_768),
                        "files",
                        new Bencode.Items(list),
                        "pieces",
                        Bencode.Bytes.of(sha1s.toBytes())))
                .encode());
    }

    private SequencedMap<String, byte[]> models() {
        var files = new LinkedHashMap<String, byte[]>();
        files.put("README.md", random(777));
        files.put("q4/m-Q4_K_M.gguf", bytes);
        files.put(".pad/5", new byte[5]);
        files.put("q8/m-Q8_0-00001-of-00002.gguf", random(70_000));
        files.put("q8/m-Q8_0-00002-of-00002.gguf", random(300_000));
        return files;
    }

    @Test
    void theModelIsTakenOutOfAFolderWhereverItBegins() throws IOException {
        var content = new ByteWriter();
        TorrentInfo info = folder(models(), content);
        ScriptedClient client = closing(new ScriptedClient(info, content.toBytes()));
        String link = "magnet:?xt=urn:btih:" + info.v1Hash() + "&x.pe=" + client.address();
        TorrentNode taker = node();
        assertArrived(taker.fetch(TorrentLink.parseMagnet(link)));
        assertTrue(client.askedBytes.get() < bytes.length + 2 * 32_768, "the other model stays where it is");

        List<Metainfo> parts = taker.open(TorrentLink.parseMagnet(link + "&x.file=q8_0"));
        assertEquals(
                List.of("m-Q8_0-00001-of-00002.gguf", "m-Q8_0-00002-of-00002.gguf"),
                parts.stream().map(Metainfo::name).toList());
        for (Metainfo part : parts) {
            assertArrayEquals(
                    models().get("q8/" + part.name()),
                    Files.readAllBytes(await(taker.begin(part)).path()));
        }
        String said = failure(() -> taker.open(TorrentLink.parseMagnet(link + "&x.file=F16")));
        assertTrue(said.contains("has no model 'F16'") && said.contains("Q4_K_M, Q8_0"), said);
    }

    @Test
    void aWebSeedGivesAFolderFileByFile() throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/mirror/my models/", exchange -> {
            byte[] data = models().get(exchange.getRequestURI().getPath().substring("/mirror/my models/".length()));
            String[] range = exchange.getRequestHeaders()
                    .getFirst("Range")
                    .substring("bytes=".length())
                    .split("-");
            int first = Integer.parseInt(range[0]);
            int size = Integer.parseInt(range[1]) - first + 1;
            exchange.getResponseHeaders()
                    .add("Content-Range", "bytes " + range[0] + "-" + range[1] + "/" + data.length);
            exchange.sendResponseHeaders(206, size);
            exchange.getResponseBody().write(data, first, size);
            exchange.close();
        });
        server.start();
        open.push(() -> server.stop(0));
        TorrentInfo info = folder(models(), new ByteWriter());
        TransferMessage.FileFetched fetched = node().fetch(
                        TorrentLink.parseMagnet("magnet:?xt=urn:btih:" + info.v1Hash() + "&ws=http://127.0.0.1:"
                                        + server.getAddress().getPort() + "/mirror")
                                .withInfo(info, Map.of()));
        assertArrived(fetched);
    }
}
