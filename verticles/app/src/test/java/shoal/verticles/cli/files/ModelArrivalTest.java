package shoal.verticles.cli.files;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Endpoint;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.metainfo.MagnetLink;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.Sampling;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ArrivingModel;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.config.Links;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import shoal.verticles.piecefetcher.PieceFetcherVerticle;
import shoal.verticles.pieceserver.PieceServerVerticle;

/** A link's model answers from a peer that has only some of its pieces. */
@Timeout(120)
final class ModelArrivalTest {
    private static final int[] PROMPT = {3, 4_000, 9};
    private static final int TOKENS = 3;

    @TempDir
    private Path home;

    private Kernels kernels;
    private Path model;
    private Metainfo metainfo;

    @BeforeEach
    void open() {
        var settings = new KernelSettings(KernelSettings.CPU, 1);
        kernels = KernelChoice.of(settings).provider().open(settings);
    }

    @AfterEach
    void close() {
        kernels.close();
    }

    /** Its embedding has 2.2 MB, in 34 pieces. */
    private void make(boolean tied) throws IOException {
        model = home.resolve("model.gguf");
        var recipe = new Recipe("test", Recipe.Family.LLAMA, 2, 256, 4, 2, 64, 256, 8192, 128, 1e4f, 0, 0, 0, tied);
        RandomModel.write(recipe, FileType.Q8_0, true, 1, model, _ -> {});
        metainfo = TorrentCommand.hash(Environment.ofProcess(), model);
    }

    private final class Seeder implements AutoCloseable {
        final CommandPeer peer;
        final PieceServerVerticle server;

        Seeder(BitSet withheld) throws IOException {
            peer = CommandPeer.open(
                    Environment.ofProcess(),
                    Files.createTempDirectory(home, "seeder"),
                    new Endpoint("127.0.0.1", 0),
                    null,
                    List.of());
            peer.store.begin(metainfo);
            byte[] bytes = Files.readAllBytes(model);
            Pieces pieces = metainfo.pieces();
            for (int piece = withheld.nextClearBit(0);
                    piece < pieces.count();
                    piece = withheld.nextClearBit(piece + 1)) {
                peer.store
                        .pieces()
                        .write(
                                metainfo.piecesRoot(),
                                piece,
                                ByteBuffer.wrap(bytes, (int) pieces.offsetOf(piece), pieces.sizeOf(piece))
                                        .slice());
            }
            server = new PieceServerVerticle(peer.endpoint, peer.store, peer.bus, peer.profile, List.of());
            BlockingWait.await(peer.deploy(server));
        }

        String link() {
            return new MagnetLink(metainfo.infoHash(), metainfo.name(), List.of(peer.endpoint.bound())).toString();
        }

        @Override
        public void close() throws IOException {
            peer.close();
        }
    }

    private FoundModel find(String link, int stallSeconds) throws IOException {
        var access = new LinkAccess(
                Environment.ofProcess(), reader -> reader.set("torrent.stallSeconds=" + stallSeconds), null, false);
        return Models.find(
                link,
                Environment.ofProcess().withVariables(Map.of("HOME", home.toString(), "SHOAL_STORE", "~/store")),
                access,
                null);
    }

    private record Answer(List<Integer> tokens, List<Float> logprobs) {}

    private Answer answer(TensorSource source) {
        try (var generator = LocalGenerator.open(source, StageSettings.of(kernels))) {
            var logprobs = new ArrayList<Float>();
            var request = GenerationRequest.of(PROMPT, TOKENS, Sampling.GREEDY.withLogprobs(1));
            return new Answer(
                    generator
                            .generate(request, token -> logprobs.add(token.logprob()))
                            .tokens(),
                    logprobs);
        }
    }

    private Answer answer(ModelArrival arrival) throws IOException {
        try (ModelFile file = arrival.begin()) {
            return answer(new ArrivingModel(file, arrival, true));
        }
    }

    private Answer expected() throws IOException {
        try (ModelFile file = ModelFile.open(model)) {
            return answer(file);
        }
    }

    /** The pieces inside the embedding that hold no row of these tokens, behind what is fetched with the header. */
    private BitSet unusedRows(List<Integer> generated) throws IOException {
        try (ModelFile file = ModelFile.open(model)) {
            TensorInfo table = file.header().requiredTensor("token_embd.weight");
            long offset = file.header().fileOffset(table);
            long rowBytes = table.sizeBytes() / table.dimensions().getLast();
            int length = metainfo.pieceLength();
            var unused = new BitSet();
            unused.set((int) (Math.max(offset, 512 << 10) / length) + 1, (int) ((offset + table.sizeBytes()) / length));
            Stream.concat(Arrays.stream(PROMPT).boxed(), generated.stream())
                    .map(token -> offset + token * rowBytes)
                    .forEach(row -> unused.clear((int) (row / length), (int) ((row + rowBytes - 1) / length) + 1));
            assertTrue(unused.cardinality() > 10, unused::toString);
            return unused;
        }
    }

    @Test
    void anUntiedModelAnswersWithoutTheRowsOfOtherTokens() throws IOException {
        make(false);
        Answer expected = expected();
        try (var seeder = new Seeder(unusedRows(expected.tokens()));
                FoundModel found = find(seeder.link(), 100)) {
            assertTrue(seeder.server.sentBytes() <= 512 << 10, "more than the header has travelled");
            assertEquals(expected, answer(found.arrival()));
            assertFalse(found.arrival().isWhole());
        }
    }

    @Test
    void aTiedModelNeedsItsWholeEmbeddingAndResumes() throws IOException {
        make(true);
        Answer expected = expected();
        BitSet withheld = unusedRows(expected.tokens());
        long here;
        try (var seeder = new Seeder(withheld)) {
            find(seeder.link(), 100).close();
            try (FoundModel found = find(seeder.link(), 2)) {
                String said = assertThrows(UncheckedIOException.class, () -> answer(found.arrival()))
                        .getMessage();
                assertTrue(said.matches("model.gguf: no .* start it again when a source can give the rest."), said);
                here = found.arrival().verifiedBytes();
            }
        }
        String link;
        try (var seeder = new Seeder(new BitSet());
                FoundModel found = find(seeder.link(), 100)) {
            link = seeder.link();
            assertEquals(expected, answer(found.arrival()));
            found.arrival().awaitWhole();
            assertEquals(metainfo.length() - here, seeder.server.sentBytes());
        }
        try (FoundModel found = find(link, 1)) {
            assertNull(found.arrival());
            assertEquals(-1, Files.mismatch(model, found.path()));
        }
    }

    @ParameterizedTest
    @CsvSource({"llama, llamx, architecture llamx is not supported", "blk.1.ffn_up, blk.1.ffn_ux, blk.1.ffn_up"})
    void whatCannotRunIsRefusedFromItsHeader(String right, String wrong, String cause) throws IOException {
        make(false);
        Files.writeString(
                model,
                Files.readString(model, StandardCharsets.ISO_8859_1).replace(right, wrong),
                StandardCharsets.ISO_8859_1);
        metainfo = TorrentCommand.hash(Environment.ofProcess(), model);
        try (var seeder = new Seeder(new BitSet())) {
            String said = assertThrows(MalformedException.class, () -> find(seeder.link(), 100))
                    .getMessage();
            assertTrue(said.startsWith("model.gguf: ") && said.contains(cause), said);
            assertTrue(seeder.server.sentBytes() <= 512 << 10, "more than the header has travelled");
        }
    }

    @Test
    void aLinkWithOnlyTrackersNeedsPublic() {
        String link = "magnet:?xt=urn:btih:" + "1".repeat(40) + "&dn=m.gguf&tr=http://127.0.0.1:1/announce";
        String said =
                assertThrows(ProfileException.class, () -> find(link, 100)).getMessage();
        assertTrue(said.contains("Pass --public") && said.endsWith(Links.WHAT_OTHERS_SEE), said);
    }

    @Test
    void aWebSeedWithoutRangesIsToldAtOnce() throws IOException {
        make(false);
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/", exchange -> {
            byte[] body = exchange.getRequestURI().getPath().endsWith(".torrent")
                    ? metainfo.toTorrent()
                    : Files.readAllBytes(model);
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
        try {
            String link = new MagnetLink(metainfo.infoHash(), metainfo.name(), List.of()) + "&ws=http://127.0.0.1:"
                    + server.getAddress().getPort() + "/";
            String said = assertThrows(RuntimeException.class, () -> find(link, 86_400))
                    .getMessage();
            assertTrue(said.contains("only a server that gives ranges can be used"), said);
        } finally {
            server.stop(0);
        }
    }

    @Test
    void aPeerWithoutTheClustersSecretIsASourceOfALinkAndTheRestGivesWay() throws Exception {
        make(false);
        Path secret = Files.writeString(home.resolve("secret"), "a secret of more than sixteen bytes");
        try (var seeder = new Seeder(unusedRows(List.of()));
                CommandPeer node =
                        CommandPeer.open(Environment.ofProcess(), home.resolve("node"), null, secret, List.of())) {
            BlockingWait.await(node.deploy(new PieceFetcherVerticle(
                            Environment.ofProcess(), node.endpoint, node.store, node.bus, node.profile, List.of())
                    .alsoFrom(List.of(Links.read(seeder.link(), Path::of)))));
            Function<TransferMessage.Part, io.vertx.core.Future<TransferMessage.FileFetched>> fetch =
                    part -> node.bus.ask(
                            BusAddresses.FETCH,
                            new TransferMessage.FetchFile(
                                    metainfo.piecesRoot(), metainfo.name(), List.of(), part, 0, null));
            var begun = new Semaphore(0);
            node.bus.listen(BusAddresses.FETCH_BEGUN, _ -> begun.release());
            var rest = fetch.apply(new TransferMessage.Part.Rest());
            begun.acquire();
            // The first layer has the rows that are withheld, so it cannot have come with the rest.
            var first = new TransferMessage.FetchFile(
                    metainfo.piecesRoot(),
                    metainfo.name(),
                    List.of(),
                    new TransferMessage.Part.Layers(new LayerRange(0, 0)),
                    0,
                    null);
            node.bus.ask(BusAddresses.FETCH, first);
            begun.acquire();
            node.bus.tell(BusAddresses.FETCH_WITHDRAWN, first);
            begun.acquire(); // The rest has begun again.
            BlockingWait.await(fetch.apply(new TransferMessage.Part.Layers(new LayerRange(1, 1))));
            assertFalse(rest.isComplete());
        }
    }

    @Test
    void awaitedPiecesGoBeforeTheComputingOrder() {
        var wishes = new WishList(
                10, List.of(new ByteRange(50, 15), new ByteRange(65, 15), new ByteRange(0, 10), new ByteRange(20, 1)));
        var held = new BitSet();
        held.set(0);
        assertEquals(
                List.of(new WishList.Run(9, 10), new WishList.Run(5, 8), new WishList.Run(2, 3)),
                wishes.next(wishes.runs(List.of(new ByteRange(95, 5))), held));
    }
}
