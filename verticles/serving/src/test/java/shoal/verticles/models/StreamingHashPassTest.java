package shoal.verticles.models;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.LongConsumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Pieces;
import shoal.core.models.ModelFiles;
import shoal.core.swarm.Bitfield;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.hub.RemoteGgufReader;
import shoal.verticles.web.RetryPolicy;

/** Each {@link #start} stands for a new process. */
class StreamingHashPassTest {
    private static final int PIECE = Pieces.PREFERRED_PIECE_LENGTH;
    private static final List<ModelFiles.Share> SHARES =
            List.of(new ModelFiles.Share(new NodeId(Hash256.ZERO), new LayerRange(2, 5)));

    @TempDir
    private Path folder;

    private final LocalHub hub = new LocalHub();
    private final byte[] bytes = new byte[32 * PIECE + 77];
    private final Pieces pieces = Pieces.of(bytes.length);
    private final Bitfield own = Bitfield.of(BitSet.valueOf(new long[] {0x1_00F0_0F01L}), pieces.count());
    private final List<RemoteGgufReader> remotes = new ArrayList<>();
    private final List<Duration> pauses = new CopyOnWriteArrayList<>();
    private String listedHash = "";

    @BeforeEach
    void publish() {
        new Random(1).nextBytes(bytes);
        listedHash = Hash256.sha256(bytes).toHex();
        hub.fault = exchange -> LocalHub.isDownload(exchange)
                ? LocalHub.range(exchange, bytes)
                : LocalHub.status(exchange, 302, "Location", "/lfs/m.gguf");
    }

    @AfterEach
    void close() {
        remotes.forEach(RemoteGgufReader::close);
        hub.close();
    }

    @Test
    void bothPhasesGoOnAfterARestart() throws IOException {
        assertThrows(CancellationException.class, () -> hash(start(), endingAt(11 * PIECE)));
        StreamingHashPass second = start();
        assertEquals(SHARES, second.shares());
        assertRight(hash(second, _ -> {}));
        assertEquals(
                "bytes=" + 10 * PIECE + "-" + (bytes.length - 1),
                hub.downloads().getLast().range());

        var stored = new TreeMap<Integer, byte[]>();
        StreamingHashPass.Store store = (piece, content) -> assertEquals(null, stored.put(piece, content));
        assertThrows(
                CancellationException.class,
                () -> second.store(own, Bitfield.none(pieces.count()), store, endingAt(3 * PIECE)));
        hub.requests.clear();
        StreamingHashPass third = start();
        assertRight(hash(third, _ -> {}));
        assertEquals(List.of(), hub.requests);
        stored.remove(23); // A crash has cost the store a piece.
        var has = new BitSet();
        stored.keySet().forEach(has::set);
        third.store(own, Bitfield.of(has, pieces.count()), store, _ -> {});
        assertEquals(
                List.of("bytes=" + 23 * PIECE + "-" + (bytes.length - 1)),
                hub.downloads().stream().map(LocalHub.Request::range).toList());
        assertEquals(own.toBitSet().stream().boxed().toList(), List.copyOf(stored.keySet()));
        stored.forEach((piece, content) -> assertArrayEquals(
                Arrays.copyOfRange(bytes, piece * PIECE, piece * PIECE + pieces.sizeOf(piece)), content));
    }

    @Test
    void itWaitsForTheNetworkAndGoesOnAtTheSameByte() throws IOException {
        LocalHub.Fault sound = hub.fault;
        hub.fault = exchange -> {
            if (LocalHub.isDownload(exchange) && pauses.isEmpty()) {
                exchange.getResponseHeaders()
                        .set("Content-Range", "bytes 0-" + (bytes.length - 1) + "/" + bytes.length);
                exchange.sendResponseHeaders(206, bytes.length);
                exchange.getResponseBody().write(bytes, 0, 100_000);
                exchange.getResponseBody().flush();
                return true;
            }
            return !pauses.isEmpty() && pauses.size() < 20
                    ? LocalHub.status(exchange, 502, "X", "")
                    : sound.answer(exchange);
        };
        assertRight(hash(start(), _ -> {}));
        assertTrue(hub.downloads().getLast().range().startsWith("bytes=100000-"));
    }

    @Test
    void aWrongByteFromBeforeTheRestartIsFoundAndNotKept() throws IOException {
        bytes[5]++;
        assertThrows(CancellationException.class, () -> hash(start(), endingAt(11 * PIECE)));
        bytes[5]--;
        assertTrue(assertThrows(IOException.class, () -> hash(start(), _ -> {}))
                .getMessage()
                .contains("arrived with the hash"));
        assertRight(hash(start(), _ -> {}));
    }

    @Test
    void anotherModelOrALostSpoolBeginsAtZero() throws IOException {
        assertThrows(CancellationException.class, () -> hash(start(), endingAt(11 * PIECE)));
        Files.delete(folder.resolve("m.share"));
        assertEquals(List.of(), start().shares());
        assertThrows(CancellationException.class, () -> hash(start(), endingAt(11 * PIECE)));
        bytes[5]++;
        listedHash = Hash256.sha256(bytes).toHex();
        assertRight(hash(start(), _ -> {}));
    }

    private StreamingHashPass start() throws IOException {
        var origins = List.of(new ModelFiles.Origin(
                URI.create(hub.endpoint() + "/owner/model/resolve/" + "0".repeat(40) + "/m.gguf"),
                bytes.length,
                listedHash));
        var patient = new RetryPolicy.Listener() {
            @Override
            public void note(String line) {}

            @Override
            public Duration patience() {
                return Duration.ofHours(1);
            }
        };
        remotes.add(new RemoteGgufReader(
                Map.of("HF_ENDPOINT", hub.endpoint(), "HF_HOME", folder.toString()), origins, patient, pauses::add));
        return new StreamingHashPass(remotes.getLast(), origins, folder.resolve("m.share"));
    }

    private MerkleTree.Result hash(StreamingHashPass pass, LongConsumer progress) throws IOException {
        return pass.hash(SHARES, own, BlockHasher.plain(), progress);
    }

    private static LongConsumer endingAt(long bytes) {
        return done -> {
            if (done >= bytes) {
                throw new CancellationException();
            }
        };
    }

    private void assertRight(MerkleTree.Result found) {
        var tree = new MerkleTree(pieces);
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        assertEquals(tree.finish().piecesRoot(), found.piecesRoot());
    }
}
