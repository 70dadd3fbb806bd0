package shoal.codec.metainfo;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.function.IntFunction;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Shared;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Against libtorrent: its hashes of generated files, and its verdicts on the torrents of its own test suite. */
@Tag("parsers")
class TorrentTest {
    /** What libtorrent accepts and we do not, and why. */
    private static final Map<String, String> STRICTER = Map.of(
            "base.torrent", "version 1 only: it has no v2 info-hash",
            "large_piece_size.torrent", "version 1 only",
            "sample.torrent", "version 1 only",
            "unordered.torrent", "version 1 only, and its keys are not sorted (BEP 3)",
            "v2_incomplete_piece_layer.torrent", "BEP 52: piece layers has an entry for each file of more than a piece",
            "v2_no_piece_layers.torrent", "BEP 52: the same",
            "v2_invalid_piece_layer_root.torrent", "BEP 52: the same; the entry there belongs to another root",
            "v2_invalid_root_hash.torrent", "BEP 52: the layer's hashes must lead to the pieces root");

    record Reference(
            String name,
            int size,
            int pieceLength,
            String piecesRoot,
            String infoHash,
            String info,
            String layerSha256,
            String layer) {
        @Override
        public String toString() {
            return name + " in pieces of " + pieceLength;
        }
    }

    static Stream<Reference> references() throws IOException {
        return json("references.json")
                .get("torrents")
                .valueStream()
                .map(t -> new Reference(
                        t.get("name").asString(),
                        t.get("size").asInt(),
                        t.get("piece_length").asInt(),
                        t.get("pieces_root").asString(),
                        t.get("info_hash").asString(),
                        t.get("info_bencoded_hex").asString(),
                        t.get("piece_layer_sha256").asString(""),
                        t.get("piece_layer_hex").asString("")));
    }

    static byte[] content(int size) {
        var bytes = new byte[size];
        for (int i = 0; i < size; i++) {
            bytes[i] = (byte) (i * 131 + (i >> 9));
        }
        return bytes;
    }

    static MerkleTree.Result hash(byte[] content, int pieceLength, int chunk) {
        var tree = new MerkleTree(new Pieces(content.length, pieceLength));
        for (int start = 0; start < content.length; start += chunk) {
            tree.add(ByteBuffer.wrap(content, start, Math.min(chunk, content.length - start)), BlockHasher.plain());
        }
        return tree.finish();
    }

    @ParameterizedTest
    @MethodSource("references")
    void equalsLibtorrentBitForBit(Reference reference) {
        byte[] content = content(reference.size);
        Metainfo metainfo = Metainfo.of(reference.name, hash(content, reference.pieceLength, 3 * Pieces.BLOCK_SIZE));
        assertEquals(reference.piecesRoot, metainfo.piecesRoot().toHex());
        assertEquals(reference.info, HexFormat.of().formatHex(metainfo.infoBytes()));
        assertEquals(reference.infoHash, metainfo.infoHash().toHex());
        byte[] layer = metainfo.pieceLayer();
        if (!reference.layer.isEmpty()) {
            assertEquals(reference.layer, HexFormat.of().formatHex(layer));
        }
        if (!reference.layerSha256.isEmpty()) {
            assertEquals(reference.layerSha256, Hash256.sha256(layer).toHex());
        } else {
            assertEquals(0, layer.length);
        }
        assertEquals(metainfo, Metainfo.ofInfo(metainfo.infoBytes(), layer));
        assertEquals(metainfo, Metainfo.parse(metainfo.toTorrent()));

        // Each piece is known by its own leaves, and by no others.
        Pieces pieces = metainfo.pieces();
        for (int piece = 0; piece < pieces.count(); piece++) {
            int offset = (int) pieces.offsetOf(piece);
            var leaves = new byte[32 * pieces.blockCountOf(piece)];
            int blocks = BlockHasher.plain().hash(ByteBuffer.wrap(content, offset, pieces.sizeOf(piece)), leaves, 0);
            assertEquals(pieces.blockCountOf(piece), blocks);
            assertTrue(metainfo.isPiece(piece, leaves));
            leaves[piece % leaves.length] ^= 1;
            assertTrue(!metainfo.isPiece(piece, leaves));
        }
        // So are many at once, the last first, and a wrong one among them.
        var order = new int[pieces.count()];
        var wrong = new BitSet();
        var all = new ByteBuffer[pieces.count()];
        int size = 0;
        for (int i = 0; i < order.length; i++) {
            order[i] = order.length - 1 - i;
            var leaves = new byte[32 * pieces.blockCountOf(order[i])];
            int offset = (int) pieces.offsetOf(order[i]);
            BlockHasher.plain().hash(ByteBuffer.wrap(content, offset, pieces.sizeOf(order[i])), leaves, 0);
            if (i % 3 == 1) {
                leaves[(7 * i) % leaves.length] ^= 4;
                wrong.set(i);
            }
            all[i] = ByteBuffer.wrap(leaves);
            size += leaves.length;
        }
        ByteBuffer together = ByteBuffer.allocate(size);
        for (ByteBuffer leaves : all) {
            together.put(leaves);
        }
        wrong.flip(0, order.length);
        assertEquals(wrong, metainfo.arePieces(order, together.array(), BlockHasher.plain()));
        if (layer.length > 0) {
            layer[layer.length - 1] ^= 1;
            assertThrows(MalformedException.class, () -> Metainfo.ofInfo(metainfo.infoBytes(), layer));
            assertThrows(MalformedException.class, () -> Metainfo.ofInfo(metainfo.infoBytes(), new byte[0]));
        } else {
            assertThrows(MalformedException.class, () -> Metainfo.ofInfo(metainfo.infoBytes(), new byte[32]));
        }
    }

    static Stream<String> verdicts() throws IOException {
        return json("verdicts.json")
                .get("verdicts")
                .valueStream()
                .map(v -> v.get("file").asString());
    }

    @ParameterizedTest
    @MethodSource("verdicts")
    void agreesWithLibtorrent(String file) throws IOException {
        JsonNode verdict = json("verdicts.json")
                .get("verdicts")
                .valueStream()
                .filter(v -> v.get("file").asString().equals(file))
                .findFirst()
                .orElseThrow();
        byte[] torrent = torrent(file);
        if (!verdict.get("accepted").asBoolean() || STRICTER.containsKey(file)) {
            assertThrows(
                    MalformedException.class,
                    () -> Torrent.parse(torrent),
                    () -> STRICTER.getOrDefault(file, verdict.path("error").asString("")));
            return;
        }
        Torrent parsed = Torrent.parse(torrent);
        assertEquals(verdict.get("v2").asString(), parsed.infoHash().toHex());
        assertEquals(verdict.get("piece_length").asInt(), parsed.pieceLength());
        if (parsed.files().files().size() == 1) { // else libtorrent counts the padding between files too
            assertEquals(1, verdict.get("files").asInt());
            assertEquals(
                    verdict.get("total_size").asLong(),
                    parsed.files().files().getFirst().length());
        }
    }

    /** A hybrid must pad its files to whole pieces for version 1, and list the same files in both ways. */
    @Test
    void hybridsMustAgreeWithThemselves() {
        Torrent.parse(hybrid(20_000, 12_768, 10, 3));
        assertRefused("does not begin with a piece", hybrid(20_000, 0, 10, 2));
        assertRefused("does not begin with a piece", hybrid(20_000, 12_767, 10, 3));
        assertRefused("their files differ", hybrid(20_001, 12_767, 10, 3));
        assertRefused("their files differ", hybrid(20_000, 12_768, 11, 3));
        assertRefused("'pieces' has 40 bytes", hybrid(20_000, 12_768, 10, 2));
    }

    /** Two files of 20,000 and 10 bytes as version 2 has them; as version 1 has them, with these lengths. */
    private static byte[] hybrid(long first, long pad, long second, int pieceCount) {
        MerkleTree.Result a = hash(content(20_000), 16_384, 16_384);
        MerkleTree.Result b = hash(content(10), 16_384, 16_384);
        var files = new ArrayList<Bencode>();
        files.add(dict("length", new Bencode.Int(first), "path", path("a")));
        if (pad > 0) {
            files.add(dict("attr", text("p"), "length", new Bencode.Int(pad), "path", path(".pad")));
        }
        files.add(dict("length", new Bencode.Int(second), "path", path("b")));
        Bencode info = dict(
                "file tree",
                dict("a", file(a), "b", file(b)),
                "files",
                new Bencode.Items(files),
                "meta version",
                new Bencode.Int(2),
                "name",
                text("both"),
                "piece length",
                new Bencode.Int(16_384),
                "pieces",
                Bencode.Bytes.of(new byte[20 * pieceCount]));
        String root = Bencode.Bytes.of(a.piecesRoot().toBytes()).latin1();
        return dict("info", info, "piece layers", dict(root, Bencode.Bytes.of(a.pieceLayer())))
                .encode();
    }

    private static Bencode file(MerkleTree.Result tree) {
        return dict(
                "",
                dict(
                        "length",
                        new Bencode.Int(tree.pieces().length()),
                        "pieces root",
                        Bencode.Bytes.of(tree.piecesRoot().toBytes())));
    }

    private static Bencode path(String name) {
        return new Bencode.Items(List.of(text(name)));
    }

    private static Bencode text(String text) {
        return Bencode.Bytes.ofText(text);
    }

    private static Bencode.Dict dict(Object... keysAndValues) {
        var entries = new TreeMap<String, Bencode>();
        for (int i = 0; i < keysAndValues.length; i += 2) {
            entries.put((String) keysAndValues[i], (Bencode) keysAndValues[i + 1]);
        }
        return new Bencode.Dict(entries);
    }

    private static void assertRefused(String message, byte[] torrent) {
        var refused = assertThrows(MalformedException.class, () -> Torrent.parse(torrent), message);
        assertTrue(String.valueOf(refused.getMessage()).contains(message), refused.getMessage());
    }

    /** Whatever byte of a torrent is another one: it is read, or refused as malformed. */
    @Test
    void damagedTorrentsAreRefusedOrRead() throws IOException {
        long seed = Long.getLong("shoal.seed", 7);
        var random = new Random(seed);
        byte[] good = torrent("v2_multipiece_file.torrent");
        for (int round = 0; round < 5_000; round++) {
            byte[] bad = random.nextInt(4) == 0 ? Arrays.copyOf(good, random.nextInt(good.length)) : good.clone();
            for (int i = random.nextInt(3); i >= 0 && bad.length > 0; i--) {
                bad[random.nextInt(Math.min(bad.length, 400))] = (byte) "0123456789deil:-".charAt(random.nextInt(16));
            }
            try {
                Torrent.parse(bad);
                Metainfo.parse(bad);
                Metainfo.ofInfo(bad, new byte[32 * random.nextInt(4)]);
            } catch (MalformedException refused) {
                assertTrue(refused.getMessage() != null, "seed " + seed);
            }
        }
    }

    @Test
    void damagedInfoFromAPeerIsRefusedOrRead() {
        long seed = Long.getLong("shoal.seed", 9);
        var random = new Random(seed);
        Metainfo good = Metainfo.of("model.gguf", hash(content(100_000), 16_384, 16_384));
        int refused = 0;
        for (int round = 0; round < 5_000; round++) {
            byte[] info = good.infoBytes();
            byte[] layer = good.pieceLayer();
            for (int i = random.nextInt(3); i >= 0; i--) {
                info[random.nextInt(info.length)] =
                        (byte) (random.nextBoolean() ? '0' + random.nextInt(10) : random.nextInt());
            }
            if (random.nextInt(4) == 0) {
                layer = Arrays.copyOf(layer, random.nextInt(layer.length));
            }
            try {
                Metainfo read = Metainfo.ofInfo(info, layer);
                assertEquals(InfoHash.ofInfo(info), read.infoHash());
            } catch (MalformedException expected) {
                refused++;
            }
        }
        assertTrue(refused > 3_000, refused + " refused, seed " + seed);
    }

    @Test
    void pieceLengthGrowsOnlyWhereTheLayerWouldPassTwoMebibytes() {
        assertEquals(65_536, Pieces.of(1).pieceLength());
        assertEquals(65_536, Pieces.of(4L << 30).pieceLength());
        assertEquals(2 << 20, Pieces.of(4L << 30).layerSize());
        assertEquals(131_072, Pieces.of((4L << 30) + 1).pieceLength());
        assertEquals(131_072, Pieces.of(8L << 30).pieceLength());
        assertEquals(262_144, Pieces.of((8L << 30) + 1).pieceLength());
        assertEquals(Pieces.MAX_PIECE_LENGTH, Pieces.of(Pieces.MAX_LENGTH).pieceLength());
    }

    @Test
    void fileNamesThatLeaveTheirFolderAreRefused() {
        MerkleTree.Result tree = hash(content(10), 65_536, 16_384);
        for (String name : new String[] {"", ".", "..", "a/b", "..\\b", "c:d", "a\0b", "a\nb", "x".repeat(256)}) {
            assertThrows(MalformedException.class, () -> Metainfo.of(name, tree), name);
            byte[] info = new String(Metainfo.of("q", tree).infoBytes(), StandardCharsets.ISO_8859_1)
                    .replace("1:q", name.length() + ":" + name)
                    .getBytes(StandardCharsets.ISO_8859_1);
            assertThrows(MalformedException.class, () -> Metainfo.ofInfo(info, new byte[0]), name);
        }
        assertEquals(
                "größe 7.gguf",
                Metainfo.parse(Metainfo.of("größe 7.gguf", tree).toTorrent()).name());
    }

    static JsonNode json(String name) throws IOException {
        try (InputStream in = TorrentTest.class.getResourceAsStream("/torrents/" + name)) {
            return JsonMapper.shared().readTree(in);
        }
    }

    static byte[] torrent(String name) throws IOException {
        try (InputStream in = TorrentTest.class.getResourceAsStream("/torrents/" + name)) {
            if (in != null) {
                return in.readAllBytes();
            }
        }
        Path path = Shared.path("testdata/torrents/" + name);
        return Files.readAllBytes(path);
    }

    @Test
    void onlyAV1TorrentMayHavePiecesOfAnyNumberOfBlocks() {
        IntFunction<byte[]> info = pieceLength -> Bencode.Dict.of(Map.of(
                        "length",
                        new Bencode.Int(100_000),
                        "name",
                        Bencode.Bytes.ofText("a.gguf"),
                        "piece length",
                        new Bencode.Int(pieceLength),
                        "pieces",
                        Bencode.Bytes.of(new byte[60])))
                .encode();
        assertEquals(
                new Pieces(100_000, 48 << 10),
                TorrentInfo.parse(info.apply(48 << 10)).pieces());
        assertThrows(MalformedException.class, () -> TorrentInfo.parse(info.apply(40_000)));
    }
}
