package shoal.verticles.store;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.File;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.CopyRange;
import shoal.codec.gguf.FileLayout;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.core.swarm.Bitfield;

class ModelFileStoreTest {
    private static final int PIECE = 65_536;

    @TempDir
    Path directory;

    private final List<ModelFileStore> opened = new ArrayList<>();

    /** Counts what is hashed. */
    private static final class CountingHasher implements BlockHasher {
        final AtomicLong bytes = new AtomicLong();

        @Override
        public int hash(ByteBuffer data, byte[] hashes, int offset) {
            bytes.addAndGet(data.remaining());
            return BlockHasher.plain().hash(data, hashes, offset);
        }

        @Override
        public String name() {
            return "counting";
        }
    }

    private final CountingHasher hasher = new CountingHasher();

    private ModelFileStore open(Path root) throws IOException {
        ModelFileStore store = ModelFileStore.open(root, hasher);
        opened.add(store);
        return store;
    }

    private ModelFileStore open() throws IOException {
        return open(directory.resolve("cache"));
    }

    @AfterEach
    void close() throws IOException {
        for (ModelFileStore store : opened) {
            store.close();
        }
    }

    private static byte[] randomBytes(int size) {
        byte[] bytes = new byte[size];
        new Random(size).nextBytes(bytes);
        return bytes;
    }

    private static Metainfo metainfo(String name, byte[] bytes) {
        MerkleTree tree = new MerkleTree(Pieces.of(bytes.length));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        return Metainfo.of(name, tree.finish());
    }

    private static ByteBuffer piece(byte[] bytes, int piece) {
        return ByteBuffer.wrap(bytes, piece * PIECE, Math.min(PIECE, bytes.length - piece * PIECE));
    }

    /** A new store that has some pieces of a file. */
    private ModelFileStore begun(Metainfo metainfo, byte[] bytes, int... pieces) throws IOException {
        ModelFileStore store = open();
        store.begin(metainfo);
        for (int p : pieces) {
            store.pieces().write(metainfo.piecesRoot(), p, piece(bytes, p));
        }
        return store;
    }

    /** What kill -9 leaves: all that was handed to the system, nothing that was in the process. */
    private static void copyTree(Path from, Path to) throws IOException {
        try (Stream<Path> all = Files.walk(from)) {
            for (Path path : all.toList()) {
                Path target = to.resolve(from.relativize(path));
                if (Files.isDirectory(path)) {
                    Files.createDirectories(target);
                } else {
                    Files.copy(path, target);
                }
            }
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 16_383, 16_384, 16_385, 65_535, 65_536, 65_537, 1_048_577})
    void downloadsPieceByPieceAndNamesTheFileAtTheEnd(int size) throws IOException {
        byte[] bytes = randomBytes(size);
        Metainfo metainfo = metainfo("shard-1.gguf", bytes);
        ModelFileStore store = open();
        assertEquals(0, store.begin(metainfo).verified().count());
        for (int p = metainfo.pieces().count() - 1; p >= 0; p--) {
            assertFalse(Files.exists(store.shardsDirectory().resolve("shard-1.gguf")));
            assertTrue(store.pieces().write(metainfo.piecesRoot(), p, piece(bytes, p)));
        }
        StoredFile file = store.finish(metainfo.piecesRoot());
        assertTrue(file.isWhole());
        assertEquals(store.shardsDirectory().resolve("shard-1.gguf"), file.path());
        assertArrayEquals(bytes, Files.readAllBytes(file.path()));
        assertEquals(file, store.find(metainfo.infoHash()).orElseThrow());
        try (Stream<Path> left = Files.list(directory.resolve("cache/partial"))) {
            assertEquals(List.of(), left.toList());
        }
    }

    /** A profile may name the seed directory from where the rendezvous was started. */
    @Test
    void aRelativePlaceIsRememberedWhole() throws IOException {
        byte[] bytes = randomBytes(5);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        ModelFileStore store = begun(metainfo, bytes, 0);
        Path place =
                Files.createDirectory(directory.resolve("seeds")).toRealPath().resolve("a.gguf");
        store.finish(
                metainfo.piecesRoot(),
                place.getFileSystem().getPath("").toAbsolutePath().relativize(place));
        store.close();
        assertEquals(place, open().list().getFirst().path());
    }

    /** Neighbours in the file and in memory go to the system as one; each row has some that are neighbours in one of them alone. */
    @ParameterizedTest
    @ValueSource(strings = {"0123456", "6543210", "0213456", "3456012", "0246135"})
    void writesPiecesOfOneFrameWhereTheyBelong(String order) throws IOException {
        byte[] bytes = randomBytes(6 * PIECE + 5);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        ModelFileStore store = open();
        store.begin(metainfo);
        int[] pieces = order.chars().map(digit -> digit - '0').toArray();
        ByteBuffer frame = ByteBuffer.allocateDirect(bytes.length);
        var data = new ArrayList<ByteBuffer>();
        for (int piece : pieces) {
            ByteBuffer one = piece(bytes, piece);
            data.add(frame.slice(frame.position(), one.remaining()));
            frame.put(one);
        }
        data.get(2).put(7, (byte) ~data.get(2).get(7));
        BitSet right = store.pieces().write(metainfo.piecesRoot(), pieces, data);
        assertEquals("{0, 1, 3, 4, 5, 6}", right.toString());
        assertTrue(store.pieces().write(metainfo.piecesRoot(), pieces[2], piece(bytes, pieces[2])));
        assertArrayEquals(
                bytes, Files.readAllBytes(store.finish(metainfo.piecesRoot()).path()));
    }

    @Test
    void writesNoWrongPiece() throws IOException {
        byte[] bytes = randomBytes(3 * PIECE + 5);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        ModelFileStore store = open();
        store.begin(metainfo);
        ByteBuffer wrong = ByteBuffer.allocate(PIECE).put(piece(bytes, 1)).flip();
        wrong.put(100, (byte) (wrong.get(100) + 1));
        assertFalse(store.pieces().write(metainfo.piecesRoot(), 1, wrong));
        assertFalse(store.pieces().write(metainfo.piecesRoot(), 3, piece(bytes, 1)));
        assertEquals(
                "....",
                store.find(metainfo.piecesRoot()).orElseThrow().verified().picture());
        assertThrows(IllegalStateException.class, () -> store.finish(metainfo.piecesRoot()));
    }

    @Test
    void resumesAfterAKillWithEveryPieceThatWasWritten() throws IOException {
        byte[] bytes = randomBytes(8 * PIECE + 5);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        ModelFileStore store = begun(metainfo, bytes, 0, 3, 8);
        Path copy = directory.resolve("killed");
        copyTree(directory.resolve("cache"), copy);
        assertEquals(
                "#..#....#",
                open(copy).find(metainfo.piecesRoot()).orElseThrow().verified().picture());
    }

    @Test
    void trustsNoPieceOfTheLogWithoutLooking() throws IOException {
        byte[] bytes = randomBytes(8 * PIECE);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        ModelFileStore store = begun(metainfo, bytes, 0, 3, 5);
        Path copy = directory.resolve("power-cut"); // the log reached the disk, a piece's data did not
        copyTree(directory.resolve("cache"), copy);
        String name = metainfo.piecesRoot().toHex();
        try (FileChannel data = FileChannel.open(copy.resolve("partial/" + name + ".data"), StandardOpenOption.WRITE)) {
            data.write(ByteBuffer.allocate(10), 3L * PIECE + 77);
        }
        Files.write( // and the log ends in a torn entry and one out of range
                copy.resolve("partial/" + name + ".log"), new byte[] {0x7f, 0, 0, 0, 0, 0}, StandardOpenOption.APPEND);
        assertEquals(
                "#....#..",
                open(copy).find(metainfo.piecesRoot()).orElseThrow().verified().picture());
    }

    @Test
    void aTornMapClaimsNothing() throws IOException {
        byte[] bytes = randomBytes(8 * PIECE);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        ModelFileStore store = begun(metainfo, bytes, 2);
        store.close();
        Path map = directory.resolve("cache/partial/" + metainfo.piecesRoot().toHex() + ".map");
        byte[] whole = Files.readAllBytes(map);
        assertEquals(
                "..#.....",
                open().find(metainfo.piecesRoot()).orElseThrow().verified().picture());
        close();
        for (int i = 0; i < whole.length; i++) {
            byte[] torn = whole.clone();
            torn[i] ^= 0x10;
            Files.write(map, torn);
            try (ModelFileStore again = ModelFileStore.open(directory.resolve("cache"), hasher)) {
                assertEquals(
                        "........",
                        again.find(metainfo.piecesRoot())
                                .orElseThrow()
                                .verified()
                                .picture());
            }
            Files.write(map, Arrays.copyOf(whole, i));
            try (ModelFileStore again = ModelFileStore.open(directory.resolve("cache"), hasher)) {
                assertEquals(
                        "........",
                        again.find(metainfo.piecesRoot())
                                .orElseThrow()
                                .verified()
                                .picture());
            }
        }
    }

    @Test
    void provenPiecesAreNotHashedAgain() throws IOException {
        byte[] bytes = randomBytes(8 * PIECE);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        ModelFileStore store = begun(metainfo, bytes, 2);
        store.close();
        hasher.bytes.set(0);
        assertEquals(
                1, open().find(metainfo.piecesRoot()).orElseThrow().verified().count());
        assertEquals(0, hasher.bytes.get());
    }

    /** Workers are interrupted when a process ends, and that closes the channel that they read or write with. */
    @Test
    void whoIsInterruptedWhileItWritesCostsNoPieceThatWasWritten() throws IOException {
        byte[] bytes = randomBytes(8 * PIECE);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        ModelFileStore store = begun(metainfo, bytes, 2);
        Thread.currentThread().interrupt();
        assertThrows(IOException.class, () -> store.pieces().write(metainfo.piecesRoot(), 3, piece(bytes, 3)));
        assertTrue(Thread.interrupted());
        store.close();
        hasher.bytes.set(0);
        assertEquals(
                "..#.....",
                open().find(metainfo.piecesRoot()).orElseThrow().verified().picture());
        assertEquals(0, hasher.bytes.get());
    }

    @Test
    void whoIsInterruptedWhileItNotesAPieceLeavesAMapThatCanBeProven() throws IOException {
        Path data = Files.createFile(directory.resolve("data"));
        Hash256 root = Hash256.sha256(new byte[0]);
        try (var map = new PieceResumeData(data, directory.resolve("map"), directory.resolve("log"), root, 8)) {
            Thread.currentThread().interrupt();
            assertThrows(IOException.class, () -> map.note(5));
            assertTrue(Thread.interrupted());
            Bitfield written = Bitfield.parse(new byte[] {0x04}, 8);
            map.prove(written, Bitfield.none(8));
            assertEquals(written, map.read().proven());
        }
    }

    @Test
    void hashesAFileOnceAndAgainWhenItHasChanged() throws IOException {
        byte[] bytes = randomBytes(5 * PIECE + 1);
        Path file = directory.resolve("model.gguf");
        Files.write(file, bytes);
        ModelFileStore store = open();
        StoredFile first = store.adoption().adopt(file);
        assertEquals(metainfo("model.gguf", bytes), first.metainfo());
        assertTrue(first.isWhole());
        assertEquals(bytes.length, hasher.bytes.get());
        store.close();
        assertEquals(first, open().adoption().adopt(file));
        assertEquals(bytes.length, hasher.bytes.get(), "hashed again, though unchanged");
        bytes[7]++;
        Files.write(file, bytes);
        StoredFile second = opened.getLast().adoption().adopt(file);
        assertEquals(metainfo("model.gguf", bytes), second.metainfo());
        assertTrue(opened.getLast().find(first.piecesRoot()).isEmpty(), "the old content is still claimed");
    }

    /** As Hugging Face's cache has its files. */
    @Test
    void aLinkHasItsOwnNameAndGoesWithIt() throws IOException {
        byte[] bytes = randomBytes(5 * PIECE + 1);
        Path blob = Files.write(directory.resolve("0a1b"), bytes);
        Path link = Files.createSymbolicLink(directory.resolve("model.gguf"), blob.getFileName());
        ModelFileStore store = open();
        StoredFile adopted = store.adoption().adopt(link);
        assertEquals(metainfo("model.gguf", bytes), adopted.metainfo());
        store.close();
        assertEquals(adopted, open().find(adopted.piecesRoot()).orElseThrow());
        Files.delete(link);
        opened.getLast().sweep();
        assertEquals(List.of(), opened.getLast().list());
        close();
        assertEquals(List.of(), open().list());
    }

    @Test
    void theSameBytesHaveSeveralNamesAsLongAsTheyLieThere() throws IOException {
        byte[] bytes = randomBytes(2 * PIECE);
        Metainfo one = metainfo("a.gguf", bytes);
        Metainfo other = metainfo("b.gguf", bytes);
        ModelFileStore store = open();
        for (Metainfo name : List.of(one, other)) {
            assertEquals(
                    name,
                    store.adoption()
                            .adopt(Files.write(directory.resolve(name.name()), bytes))
                            .metainfo());
        }
        assertEquals(other, store.find(other.infoHash()).orElseThrow().metainfo());
        assertEquals(one, store.find(one.infoHash()).orElseThrow().metainfo());
        assertEquals(2, store.list().size());
        Files.delete(directory.resolve("b.gguf"));
        assertEquals(List.of(one), store.forgetName(other));
        assertTrue(store.find(other.infoHash()).isEmpty());
        Files.delete(directory.resolve("a.gguf"));
        assertEquals(List.of(), store.forgetName(one));
        assertEquals(List.of(), store.list());
    }

    @Test
    void aCopyIsHashedOnceAndServesWhenTheFirstOneGoes() throws IOException {
        byte[] bytes = randomBytes(2 * PIECE);
        Path one = Files.write(directory.resolve("a.gguf"), bytes);
        Path other = Files.write(directory.resolve("b.gguf"), bytes);
        ModelFileStore store = open();
        store.adoption().adopt(one);
        store.adoption().adopt(other);
        store.adoption().adopt(other);
        Files.delete(one);
        store.sweep();
        assertEquals(metainfo("b.gguf", bytes), store.adoption().adopt(other).metainfo());
        assertEquals(2 * bytes.length, hasher.bytes.get());
        Files.write(other, randomBytes(PIECE));
        assertEquals(
                metainfo("b.gguf", randomBytes(PIECE)),
                store.adoption().adopt(other).metainfo());
    }

    @Test
    void noticesOnRestartThatAFileHasChanged() throws IOException {
        byte[] bytes = randomBytes(5 * PIECE + 1);
        Path file = directory.resolve("model.gguf");
        Files.write(file, bytes);
        ModelFileStore store = open();
        StoredFile first = store.adoption().adopt(file);
        store.close();
        Files.write(file, randomBytes(5 * PIECE));
        assertTrue(open().find(first.piecesRoot()).isEmpty());
    }

    @Test
    void refusesToReadAFileThatHasChanged() throws IOException {
        Path file = directory.resolve("model.gguf");
        Files.write(file, randomBytes(5 * PIECE));
        ModelFileStore store = open();
        Hash256 piecesRoot = store.adoption().adopt(file).piecesRoot();
        Files.write(file, randomBytes(4 * PIECE));
        IOException changed =
                assertThrows(IOException.class, () -> store.pieces().read(piecesRoot, 0, 1));
        assertTrue(changed.getMessage().contains("has changed"), changed.getMessage());
        assertTrue(store.find(piecesRoot).isEmpty());
    }

    @Test
    void readsVerifiedBlocksMappedAndCopied() throws IOException {
        byte[] bytes = randomBytes(3 * PIECE + 20_000);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        ModelFileStore store = open();
        store.begin(metainfo);
        store.pieces().write(metainfo.piecesRoot(), 3, piece(bytes, 3));
        store.pieces().write(metainfo.piecesRoot(), 1, piece(bytes, 1));
        MemorySegment end = store.pieces().read(metainfo.piecesRoot(), 12, 2);
        assertArrayEquals(Arrays.copyOfRange(bytes, 3 * PIECE, bytes.length), end.toArray(ValueLayout.JAVA_BYTE));
        ByteBuffer copy = ByteBuffer.allocate(40_000);
        store.pieces().read(metainfo.piecesRoot(), 5, 2, copy);
        assertEquals(ByteBuffer.wrap(bytes, 5 * 16_384, 32_768), copy.flip());
        for (int p : new int[] {0, 2}) {
            assertThrows(IOException.class, () -> store.pieces().read(metainfo.piecesRoot(), 3, 6));
            store.pieces().write(metainfo.piecesRoot(), p, piece(bytes, p));
        }
        assertThrows(IOException.class, () -> store.pieces().read(metainfo.piecesRoot(), 13, 2));
        assertThrows(IOException.class, () -> store.pieces().read(metainfo.piecesRoot(), -1, 2));
        store.finish(metainfo.piecesRoot());
        assertArrayEquals(
                bytes, store.pieces().read(metainfo.piecesRoot(), 0, 14).toArray(ValueLayout.JAVA_BYTE));
        assertTrue(store.remove(metainfo.piecesRoot()));
        assertEquals(bytes[bytes.length - 1], end.get(ValueLayout.JAVA_BYTE, end.byteSize() - 1));
        assertFalse(Files.exists(store.shardsDirectory().resolve("a.gguf")));
    }

    @Test
    void findsTheCorruptPieceOfAFile() throws IOException {
        byte[] bytes = randomBytes(5 * PIECE + 1);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        byte[] corrupt = bytes.clone();
        corrupt[3 * PIECE - 1] ^= 1;
        Path file = directory.resolve("b.gguf");
        Files.write(file, corrupt);
        assertEquals("##.###", open().verify(file, metainfo).picture());
        Files.write(file, Arrays.copyOf(bytes, 4 * PIECE));
        assertEquals("####..", opened.getLast().verify(file, metainfo).picture());
    }

    @Test
    void writesFromAPlanInOnePass() throws IOException {
        Random random = new Random(5);
        byte[] source = randomBytes(3_000_000);
        Path from = directory.resolve("source.gguf");
        Files.write(from, source);
        byte[] header = randomBytes(1_100_000);
        List<CopyRange> ranges = new ArrayList<>();
        long at = header.length + 32;
        for (int i = 0; i < 20; i++) {
            int size = 1 + random.nextInt(200_000);
            ranges.add(new CopyRange(0, random.nextInt(source.length - size), size, at));
            at += size + (i % 3) * 31;
        }
        byte[] expected = new byte[(int) at + 7];
        System.arraycopy(header, 0, expected, 0, header.length);
        for (CopyRange range : ranges) {
            System.arraycopy(
                    source, (int) range.sourceOffset(), expected, (int) range.targetOffset(), (int) range.size());
        }
        Path place = directory.resolve("shard-2.gguf");
        Metainfo written = new GgufLayoutWriter(new FileHasher(hasher))
                .write(place, new FileLayout(header, ranges, expected.length), List.of(from));
        assertArrayEquals(expected, Files.readAllBytes(place));
        assertEquals(metainfo("shard-2.gguf", expected), written);
        assertEquals(expected.length, hasher.bytes.get());
        ModelFileStore store = open();
        StoredFile file = store.adoption().adopt(place);
        assertEquals(written, file.metainfo());
        hasher.bytes.set(0);
        assertEquals(file, store.adoption().adopt(place));
        assertEquals(0, hasher.bytes.get());
    }

    @Test
    void leavesNothingHalfWritten() throws IOException {
        Path from = directory.resolve("source.gguf");
        Files.write(from, randomBytes(1000));
        Path place = directory.resolve("new").resolve("a.gguf");
        GgufLayoutWriter writer = new GgufLayoutWriter(new FileHasher(hasher));
        FileLayout tooLong = new FileLayout(new byte[10], List.of(new CopyRange(0, 0, 1001, 10)), 2000);
        IOException ends = assertThrows(IOException.class, () -> writer.write(place, tooLong, List.of(from)));
        assertTrue(ends.getMessage().contains("ends at byte 1,000"), ends.getMessage());
        FileLayout huge = new FileLayout(new byte[10], List.of(), 1L << 43);
        IOException full = assertThrows(IOException.class, () -> writer.write(place, huge, List.of()));
        assertTrue(full.getMessage().contains("needs 8796 GB"), full.getMessage());
        try (Stream<Path> left = Files.list(directory.resolve("new"))) {
            assertEquals(List.of(), left.toList());
        }
    }

    /** Linux' own full disk. */
    @Test
    void aFullDiskIsToldWithTheFileAndARemedy() throws IOException {
        Path full = Path.of("/dev/full");
        assumeTrue(Files.exists(full), "there is no /dev/full");
        try (FileChannel channel = FileChannel.open(full, StandardOpenOption.WRITE)) {
            IOException failure = assertThrows(
                    IOException.class, () -> StoreFileMover.writeFully(channel, ByteBuffer.allocate(9), 0, full));
            assertTrue(
                    failure.getMessage().matches("/dev/full cannot be written: .+ Make room there, .*"),
                    failure::getMessage);
        }
    }

    @Test
    void saysBeforeADownloadThatTheDiskIsTooSmall() throws IOException {
        Metainfo metainfo = metainfo("a.gguf", randomBytes(PIECE));
        ModelFileStore store = open();
        IOException full = assertThrows(IOException.class, () -> store.begin(metainfo, 1L << 60));
        assertTrue(
                full.getMessage().matches("a.gguf needs [0-9.]+ [kMG]B in .*, which has [0-9.]+ [kMG]B free.*"),
                full::getMessage);
        assertTrue(store.list().isEmpty());
    }

    /** Each of them would fit alone. */
    @Test
    void whatABegunFileWillStillTakeIsNoRoomForAnother() throws IOException {
        ModelFileStore store = open();
        long free = new File(directory.toString()).getUsableSpace();
        Metainfo first = metainfo("first.gguf", randomBytes(PIECE));
        Metainfo second = metainfo("second.gguf", randomBytes(PIECE + 1));
        store.hold(first.piecesRoot(), "fetching");
        store.begin(first, free / 4 * 3);
        IOException full = assertThrows(IOException.class, () -> store.begin(second, free / 2));
        assertTrue(
                full.getMessage().matches(".* free, and [0-9.]+ [kMG]B of that is for files that are coming\\. .*"),
                full::getMessage);
        store.release(first.piecesRoot(), "fetching");
        store.begin(second, free / 2);
    }

    @Test
    void evictsNothingForWhatTheDiskCannotTakeEither() throws IOException {
        ModelFileStore store = open();
        Metainfo old = stored(store, "old.gguf", PIECE);
        long wanted = 1L << 60;
        store.quota().limit(wanted);
        Metainfo coming = metainfo("new.gguf", randomBytes(PIECE + 1));
        assertThrows(IOException.class, () -> store.begin(coming, wanted));
        assertTrue(store.find(old.piecesRoot()).isPresent());
    }

    @Test
    void whatIsInUseIsNotReplacedByAFileOfItsName() throws IOException {
        ModelFileStore store = open();
        Metainfo used = stored(store, "model.gguf", PIECE);
        store.hold(used.piecesRoot(), "layers 0-3");
        byte[] bytes = randomBytes(PIECE - 1);
        Metainfo other = metainfo("model.gguf", bytes);
        store.begin(other);
        store.pieces().write(other.piecesRoot(), 0, ByteBuffer.wrap(bytes));
        StoredFile settled = store.settle(other.piecesRoot());
        assertArrayEquals(bytes, Files.readAllBytes(settled.path()));
        store.pieces().requireUnchanged(used.piecesRoot());
    }

    @ParameterizedTest
    @ValueSource(strings = {"abandoned", "removed", "replaced", "removed by another process"})
    void aMappedFileGivesUpItsNameAtOnceAndItsSpaceWhenItIsReleased(String fate) throws IOException {
        byte[] bytes = randomBytes(PIECE + 1);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        Hash256 root = metainfo.piecesRoot();
        ModelFileStore store = begun(metainfo, bytes, 0, 1);
        Path path = store.find(root).orElseThrow().path();
        try (Arena stage = Arena.ofConfined();
                FileChannel channel = FileChannel.open(path)) {
            MemorySegment weights = channel.map(FileChannel.MapMode.READ_ONLY, 0, bytes.length, stage);
            if (!fate.equals("abandoned")) {
                path = store.finish(root).path();
            }
            OfflineStoreListing catalog = OfflineStoreListing.open(store.root(), store.shardsDirectory());
            switch (fate) {
                case "abandoned", "removed" -> store.remove(root);
                case "replaced" -> store.remove(stored(store, "a.gguf", 7).piecesRoot());
                default -> catalog.remove(catalog.find("a.gguf"));
            }
            assertFalse(Files.exists(path));
            assertEquals(-1, weights.mismatch(MemorySegment.ofArray(bytes)));
        }
        store.release(root, "layers 0-3");
        try (Stream<Path> left = Files.list(path.getParent())) {
            assertEquals(List.of(), left.toList());
        }
    }

    @Test
    void whatAKilledProcessCouldNotDeleteGoesAtTheNextStart() throws IOException {
        Path left = Files.createFile(
                Files.createDirectories(directory.resolve("cache/shards")).resolve(".1.shoal-deleted"));
        open();
        assertFalse(Files.exists(left));
    }

    /** llama.cpp writes vocabularies without tensors, and without the padding behind the header. */
    @Test
    void aModelWithoutTensorsIsWholeWithItsHeader() throws IOException {
        ByteBuffer header = ByteBuffer.allocate(24).order(ByteOrder.LITTLE_ENDIAN);
        header.put("GGUF".getBytes(StandardCharsets.US_ASCII)).putInt(3); // then no tensors and no metadata
        Path file = Files.write(directory.resolve("vocabulary.gguf"), header.array());
        assertTrue(open().adoption().adopt(file).isWhole());
    }

    @Test
    void scansADirectoryAndTellsWhatItCannotTake() throws IOException {
        Path models = Files.createDirectory(directory.resolve("models"));
        Files.write(models.resolve("b.gguf"), randomBytes(100));
        Files.write(models.resolve("a.gguf"), randomBytes(PIECE + 1));
        Files.write(models.resolve("empty.gguf"), new byte[0]);
        Files.write(models.resolve("notes.txt"), randomBytes(5));
        Files.createDirectory(models.resolve("directory.gguf"));
        List<Path> problems = new ArrayList<>();
        List<StoredFile> found = open().adoption().scan(models, (path, _) -> problems.add(path));
        assertEquals(
                List.of("a.gguf", "b.gguf"),
                found.stream().map(file -> file.metainfo().name()).toList());
        assertEquals(List.of(models.resolve("empty.gguf")), problems);
    }

    @ParameterizedTest
    @ValueSource(strings = {"moved", "copied", "restored"})
    void aStoreKeepsFilesPinsAndPiecesElsewhereButNoChangedBytes(String how) throws IOException {
        byte[] bytes = randomBytes(4 * PIECE);
        Metainfo partial = metainfo("partial.gguf", bytes);
        ModelFileStore first = begun(partial, bytes, 0, 2);
        Metainfo kept = stored(first, "kept.gguf", PIECE + 1);
        stored(first, "rotten.gguf", PIECE + 2);
        Path old = first.root();
        new StoreSidecarFiles(old).pin(kept.piecesRoot(), true);
        first.close();
        Path away = old.resolveSibling("away");
        Path root = how.equals("restored") ? old : away;
        switch (how) {
            case "moved" -> Files.move(old, root);
            case "copied" -> copyTree(old, root);
            default -> copyTree(Files.move(old, away), root);
        }
        Path rotten = root.resolve("shards/rotten.gguf");
        FileTime time = Files.getLastModifiedTime(rotten);
        Files.setLastModifiedTime(Files.write(rotten, new byte[PIECE + 2]), time);

        assertEquals(
                List.of("kept.gguf true", "partial.gguf false"),
                OfflineStoreListing.open(root, root.resolve("shards")).items().stream()
                        .filter(item -> !item.elsewhere())
                        .map(item -> item.metainfo().name() + " " + item.pinned())
                        .toList());
        ModelFileStore store = open(root);
        assertEquals(
                root.resolve("shards/kept.gguf"),
                store.find(kept.infoHash()).orElseThrow().path());
        assertEquals(2 * PIECE, store.find(partial.infoHash()).orElseThrow().heldBytes());
        assertTrue(store.list().stream().noneMatch(file -> file.path().equals(rotten)));
        store.close();
        Files.delete(rotten);
        hasher.bytes.set(0);
        assertTrue(open(root).find(kept.infoHash()).isPresent());
        assertEquals(0, hasher.bytes.get(), "the second start hashes nothing");
    }

    @Test
    void distrustsAMapThatIsNewerThanItsRestoredData() throws IOException {
        byte[] bytes = randomBytes(4 * PIECE);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        ModelFileStore store = begun(metainfo, bytes, 0, 2);
        Path data = store.find(metainfo.piecesRoot()).orElseThrow().path();
        store.close();
        Files.write(data, Arrays.copyOf(Arrays.copyOf(bytes, PIECE), bytes.length));
        Files.setLastModifiedTime(data, FileTime.fromMillis(1_000_000));
        assertEquals(PIECE, open().find(metainfo.piecesRoot()).orElseThrow().heldBytes());
    }

    @Test
    void aFileGoesWithTheLinkToItsFolder() throws IOException {
        Path library = Files.createDirectory(directory.resolve("library"));
        Files.write(library.resolve("a.gguf"), randomBytes(100));
        Path link = Files.createSymbolicLink(directory.resolve("link"), library);
        ModelFileStore store = open();
        store.adoption().adopt(directory, link.resolve("a.gguf"));
        Files.delete(link);
        store.sweep();
        assertEquals(List.of(), store.list());
    }

    @Test
    void refusesADirectoryThatIsInUse() throws IOException {
        open();
        IOException inUse = assertThrows(IOException.class, this::open);
        assertTrue(inUse.getMessage().contains("in use"), inUse.getMessage());
    }

    private Metainfo stored(ModelFileStore store, String name, int size) throws IOException {
        byte[] bytes = randomBytes(size);
        Metainfo metainfo = metainfo(name, bytes);
        store.begin(metainfo);
        for (int p = 0; p < metainfo.pieces().count(); p++) {
            store.pieces().write(metainfo.piecesRoot(), p, piece(bytes, p));
        }
        store.finish(metainfo.piecesRoot());
        return metainfo;
    }

    /** When a file was last used is the time of its note: tests set it, rather than wait. */
    private void usedAt(Metainfo file, long second) throws IOException {
        Path note = directory.resolve("cache/used/" + file.piecesRoot().toHex());
        Files.createDirectories(note.getParent());
        Files.write(note, new byte[0]);
        Files.setLastModifiedTime(note, FileTime.from(second, TimeUnit.SECONDS));
    }

    @Test
    void evictsWhatWasUsedLongestAgoAndNeverWhatIsPinnedOrInUse() throws IOException {
        ModelFileStore store = open();
        var removed = new ArrayList<String>();
        store.onRemoved(file -> removed.add(file.metainfo().name()));
        Metainfo pinned = stored(store, "pinned.gguf", 3 * PIECE);
        Metainfo used = stored(store, "used.gguf", 3 * PIECE + 1);
        Metainfo old = stored(store, "old.gguf", 3 * PIECE + 2);
        Metainfo older = stored(store, "older.gguf", 3 * PIECE + 3);
        usedAt(pinned, 1);
        usedAt(older, 3);
        usedAt(old, 4);
        store.hold(used.piecesRoot(), "layers 0-3");
        usedAt(used, 2);
        OfflineStoreListing catalog = OfflineStoreListing.open(directory.resolve("cache"), store.shardsDirectory());
        catalog.pin(catalog.find("pinned.gguf"), true);
        store.quota().limit(13 * PIECE);

        stored(store, "new.gguf", 3 * PIECE + 4);
        assertEquals(List.of("older.gguf"), removed);
        assertFalse(Files.exists(store.shardsDirectory().resolve("older.gguf")));
        Metainfo large = metainfo("large.gguf", randomBytes(8 * PIECE));
        IOException full = assertThrows(IOException.class, () -> store.begin(large));
        assertTrue(
                full.getMessage()
                        .contains(
                                "store.quotaBytes is 852 kB, and 394 kB of that is pinned, in use or not written by Shoal"),
                full::getMessage);
        assertEquals(List.of("older.gguf"), removed, "nothing is evicted in vain");
        store.release(used.piecesRoot(), "layers 0-3");
        store.begin(large);
        assertEquals(List.of("older.gguf", "used.gguf", "old.gguf"), removed.subList(0, 3));
        assertTrue(Files.exists(store.shardsDirectory().resolve("pinned.gguf")));
    }

    @Test
    void whatABegunFileWillStillTakeCountsAgainstTheQuotaUntilItIsLetGo() throws IOException {
        ModelFileStore store = open();
        store.quota().limit(10 * PIECE);
        byte[] bytes = randomBytes(6 * PIECE);
        Metainfo first = metainfo("first.gguf", bytes);
        Metainfo second = metainfo("second.gguf", randomBytes(5 * PIECE));
        store.hold(first.piecesRoot(), "fetching");
        store.begin(first);
        store.pieces().write(first.piecesRoot(), 0, piece(bytes, 0));
        store.hold(second.piecesRoot(), "fetching");
        IOException full = assertThrows(IOException.class, () -> store.begin(second));
        assertTrue(
                full.getMessage().contains("656 kB, and 394 kB of that is pinned, in use or not written by Shoal"),
                full::getMessage);
        store.begin(first, 4 * PIECE); // goes on with a part of it
        store.begin(second);
        assertThrows(IOException.class, () -> store.begin(first));
        store.release(second.piecesRoot(), "fetching");
        store.begin(first);
    }

    @Test
    void theCatalogShowsWhatIsThereWithoutOpeningIt() throws IOException {
        ModelFileStore store = open();
        Metainfo whole = stored(store, "b.gguf", 2 * PIECE);
        byte[] bytes = randomBytes(4 * PIECE + 7);
        Metainfo partial = metainfo("a.gguf", bytes);
        store.begin(partial);
        store.pieces().write(partial.piecesRoot(), 4, piece(bytes, 4));
        store.hold(whole.piecesRoot(), "layers 0-3");
        Path outside = Files.write(directory.resolve("c.gguf"), randomBytes(9));
        store.adoption().adopt(outside);
        OfflineStoreListing catalog = OfflineStoreListing.open(directory.resolve("cache"), store.shardsDirectory());
        List<OfflineStoreListing.Item> items = catalog.items();
        assertEquals(
                List.of("a.gguf", "b.gguf", "c.gguf"),
                items.stream().map(item -> item.metainfo().name()).toList());
        assertEquals(
                List.of(7L, 2L * PIECE, 9L),
                items.stream().map(OfflineStoreListing.Item::heldBytes).toList());
        assertEquals(
                List.of(false, false, true),
                items.stream().map(OfflineStoreListing.Item::elsewhere).toList());
        assertEquals(List.of("layers 0-3"), items.get(1).users());
        assertEquals("process " + ProcessHandle.current().pid(), catalog.openIn());
        IOException inUse = assertThrows(IOException.class, () -> catalog.remove(items.get(1)));
        assertTrue(inUse.getMessage().startsWith("b.gguf is in use by process"), inUse::getMessage);

        close();
        OfflineStoreListing closed =
                OfflineStoreListing.open(directory.resolve("cache"), directory.resolve("cache/shards"));
        assertEquals("", closed.openIn());
        closed.remove(closed.find(partial.piecesRoot().toHex().substring(0, 10)));
        closed.remove(closed.find("c.gguf"));
        assertTrue(Files.exists(outside));
        assertEquals(
                List.of("b.gguf"),
                closed.items().stream().map(item -> item.metainfo().name()).toList());
        IOException none = assertThrows(IOException.class, () -> closed.find("a.gguf"));
        assertTrue(none.getMessage().contains("'a.gguf' is not in"), none::getMessage);
    }

    /** Another process looks whenever it likes, and deletes what nobody uses. */
    @Test
    void theCatalogShowsAFileInUseWhileOthersBeginAndEndToUseIt() throws Exception {
        ModelFileStore store = open();
        Hash256 root = stored(store, "a.gguf", PIECE).piecesRoot();
        store.hold(root, "layers 0-3");
        OfflineStoreListing catalog = OfflineStoreListing.open(directory.resolve("cache"), store.shardsDirectory());
        var others = new FutureTask<Void>(() -> {
            for (int i = 0; i < 300; i++) {
                store.hold(root, "layers 4-7");
                store.release(root, "layers 4-7");
            }
            return null;
        });
        Thread.ofPlatform().start(others);
        while (!others.isDone()) {
            assertEquals("layers 0-3", catalog.find("a.gguf").users().getFirst());
        }
        others.get();
    }

    /** Who still reads the file as it was notices that it has changed, and must not forget what it is now. */
    @Test
    void aFileThatIsWrittenAnewStaysHereWhileItIsRead() throws Exception {
        ModelFileStore store = open();
        Path file = Files.write(directory.resolve("a.gguf"), randomBytes(PIECE));
        Hash256 root = store.adoption().adopt(file).piecesRoot();
        var written = new AtomicBoolean();
        try (var readers = Executors.newFixedThreadPool(4)) {
            for (int i = 0; i < 4; i++) {
                readers.execute(() -> {
                    while (!written.get()) {
                        try {
                            store.pieces().requireUnchanged(root);
                        } catch (IOException changed) {
                            Thread.onSpinWait();
                        }
                    }
                });
            }
            try {
                for (int time = 0; time < 200; time++) {
                    Files.setLastModifiedTime(file, FileTime.fromMillis(time));
                    store.adoption().adopt(file);
                    assertTrue(store.find(root).isPresent(), "it is forgotten");
                }
            } finally {
                written.set(true);
            }
        }
    }

    @Test
    void hashesAPartialFileAnewThatOthersHaveWrittenTo() throws IOException {
        byte[] bytes = randomBytes(8 * PIECE);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        ModelFileStore store = begun(metainfo, bytes, 1, 2, 6);
        store.close();
        Path data = directory.resolve("cache/partial/" + metainfo.piecesRoot().toHex() + ".data");
        FileTime before = Files.getLastModifiedTime(data);
        try (FileChannel channel = FileChannel.open(data, StandardOpenOption.WRITE)) {
            channel.write(ByteBuffer.allocate(10), 2L * PIECE + 77);
        }
        Files.setLastModifiedTime(data, FileTime.from(before.toInstant().plusSeconds(60)));
        assertEquals(
                ".#....#.",
                open().find(metainfo.piecesRoot()).orElseThrow().verified().picture());
        close();
        Path other = directory.resolve("other"); // another file in its place, with the same time
        Files.copy(data, other);
        Files.setLastModifiedTime(other, Files.getLastModifiedTime(data));
        Files.move(other, data, java.nio.file.StandardCopyOption.REPLACE_EXISTING);
        hasher.bytes.set(0);
        assertEquals(
                ".#....#.",
                open().find(metainfo.piecesRoot()).orElseThrow().verified().picture());
        assertEquals(2 * PIECE, hasher.bytes.get(), "what was proven for another file is hashed again");
    }

    @Test
    void looksInDirectoriesForPiecesUnderAnyName() throws IOException {
        byte[] bytes = randomBytes(8 * PIECE + 5);
        System.arraycopy("GGUF".getBytes(java.nio.charset.StandardCharsets.US_ASCII), 0, bytes, 0, 4);
        Metainfo metainfo = metainfo("a.gguf", bytes);
        Path models = Files.createDirectories(directory.resolve("models/deep"));
        Files.write(models.resolve("unfinished.part"), Arrays.copyOf(bytes, 3 * PIECE + 100));
        byte[] damaged = bytes.clone();
        damaged[5] ^= 1;
        damaged[4 * PIECE + 9] ^= 1;
        Files.write(models.resolve("damaged.bin"), damaged);
        Files.write(
                models.resolve("other.gguf"),
                Arrays.copyOf("GGUF".getBytes(java.nio.charset.StandardCharsets.US_ASCII), PIECE * 2));
        ModelFileStore store = open();
        store.begin(metainfo);
        var localFileFinder = new LocalFileFinder(
                store, List.of(directory.resolve("models"), directory.resolve("missing")), List::of);
        var taken = new AtomicLong();
        Bitfield all = Bitfield.all(9);
        StoredFile found = localFileFinder.take(metainfo, all.without(6), taken::addAndGet);
        assertEquals("####.#.##", found.verified().picture());
        assertEquals(6 * PIECE + 5, taken.get());

        Path whole = Files.write(models.resolve("sha256-abc"), bytes);
        StoredFile mapped = localFileFinder.take(metainfo, all, taken::addAndGet);
        assertTrue(mapped.isWhole());
        assertEquals(whole.toRealPath(), mapped.path(), "a whole file is used where it lies");
        try (Stream<Path> left = Files.list(directory.resolve("cache/partial"))) {
            assertEquals(List.of(), left.toList());
        }
        hasher.bytes.set(0);
        assertEquals(
                whole.toRealPath(), localFileFinder.find(metainfo).getFirst().path());
        assertEquals(
                PIECE, hasher.bytes.get(), "files of the right size are known; of others the first piece is looked at");
        assertEquals(
                metainfo.piecesRoot(),
                localFileFinder
                        .identify(metainfo.piecesRoot(), "a.gguf")
                        .orElseThrow()
                        .piecesRoot());
        hasher.bytes.set(0);
        assertEquals(
                metainfo.piecesRoot(),
                localFileFinder
                        .identify(metainfo.piecesRoot(), "a.gguf")
                        .orElseThrow()
                        .piecesRoot());
        assertEquals(0, hasher.bytes.get());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"", ".", "..", "../a.gguf", "a/b.gguf", "a\\b.gguf", "/etc/passwd", "a\nb", ".hidden", "c:d"})
    void refusesNamesThatAreNoPlainFileNames(String name) {
        assertThrows(MalformedException.class, () -> PartialFiles.requireName(name));
    }

    /** A worker may outlast the store, whose folder its user may be deleting. */
    @Test
    void aStoreThatWasClosedMeanwhileWritesNothing() throws IOException {
        ModelFileStore store = open();
        Hash256 held = Hash256.sha256(new byte[1]);
        store.hold(held, "one");
        store.hold(held, "another");
        store.close();
        Files.delete(store.root().resolve("known"));
        Path users = store.root().resolve("uses").resolve(held.toHex());
        Files.delete(users);

        assertThrows(IOException.class, store::sweep);
        store.hold(held, "a third");
        store.release(held, "one");
        assertFalse(Files.exists(store.root().resolve("known")) || Files.exists(users));
    }

    /** A hashing thread may outlast the store, whose folder another process may have by then. */
    @Test
    void aStoreThatWasClosedMeanwhileAdoptsNothing() throws IOException {
        Path file = Files.write(directory.resolve("late.bin"), randomBytes(PIECE));
        ModelFileStore store = open();
        store.close();

        assertThrows(IOException.class, () -> store.adoption().adopt(file));
        assertEquals(List.of(), open().list());
    }
}
