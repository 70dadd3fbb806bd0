package shoal.verticles.store;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.SequencedMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Hash256;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;

class SplitGgufViewTest {
    @TempDir
    Path folder;

    /** Tensors of odd sizes leave padding between them and at the end. */
    @Test
    void anyRangeReadsAsTheUnsplitFileAndATornNoteIsReplaced() throws IOException {
        List<TensorInfo> tensors = Stream.of(3L, 8L, 21L, 5L)
                .map(size -> new TensorInfo("t" + size, List.of(size), GgmlType.F32, 0))
                .toList();
        byte[] whole = file(new LinkedHashMap<>(), tensors);
        try (ModelFileStore store = ModelFileStore.open(folder.resolve("store"), BlockHasher.plain())) {
            var parts = new ArrayList<Hash256>();
            for (int part = 0; part < 2; part++) {
                var keys = new LinkedHashMap<String, MetadataValue>();
                keys.put("split.no", new MetadataValue.UInt16(part));
                keys.put("split.count", new MetadataValue.UInt16(2));
                parts.add(store.adoption()
                        .adopt(Files.write(
                                folder.resolve(part + ".gguf"), file(keys, tensors.subList(2 * part, 2 * part + 2))))
                        .piecesRoot());
            }
            var joined = new SplitGgufView(store, parts);
            for (int from = 0; from < whole.length; from++) {
                ByteBuffer read = ByteBuffer.allocate(45);
                joined.read(from, 45, read);
                assertEquals(
                        ByteBuffer.wrap(whole, from, Math.min(45, whole.length - from)), read.flip(), "from " + from);
            }

            Metainfo expected = store.adoption()
                    .adopt(Files.write(folder.resolve("m.gguf"), whole))
                    .metainfo();
            assertEquals(expected, joined.metainfo("m.gguf"));
            try (Stream<Path> notes = Files.list(store.root().resolve("joined"))) {
                Files.writeString(notes.findFirst().orElseThrow(), "d4:in");
            }
            assertEquals(expected, joined.metainfo("m.gguf"));

            Files.write(folder.resolve("1.gguf"), new byte[1_000]);
            assertThrows(IOException.class, () -> joined.read(0, whole.length, ByteBuffer.allocate(whole.length)));
            assertEquals(expected, joined.metainfo("m.gguf"), "known hashes need no reading");
        }
    }

    @Test
    void aSetIsFoundInPlaceByTheHashOfItsJoinedFile() throws IOException {
        List<TensorInfo> tensors = Stream.of(3L, 80_000L)
                .map(size -> new TensorInfo("t" + size, List.of(size), GgmlType.F32, 0))
                .toList();
        for (int part = 0; part < 2; part++) {
            var keys = new LinkedHashMap<String, MetadataValue>();
            keys.put("split.no", new MetadataValue.UInt16(part));
            keys.put("split.count", new MetadataValue.UInt16(2));
            Files.write(
                    folder.resolve("m-0000" + (part + 1) + "-of-00002.gguf"), file(keys, List.of(tensors.get(part))));
        }
        try (ModelFileStore store = ModelFileStore.open(folder.resolve("store"), BlockHasher.plain())) {
            Hash256 root = store.adoption()
                    .adopt(Files.write(folder.resolve("whole"), file(new LinkedHashMap<>(), tensors)))
                    .piecesRoot();
            var localFileFinder = new LocalFileFinder(store, List.of(folder), List::of);
            assertEquals(
                    folder.resolve("m-00001-of-00002.gguf"),
                    Objects.requireNonNull(localFileFinder.joinedSet("m.gguf", root))
                            .path());
            assertNull(localFileFinder.joinedSet("m.gguf", Hash256.ZERO));

            try (ModelFileStore bare = ModelFileStore.open(folder.resolve("bare"), BlockHasher.plain())) {
                new LocalFileFinder(bare, List.of(folder), List::of)
                        .takeFromJoinedSet("m.gguf", root, List.of(new ByteRange(140_000, 9)));
                assertEquals(
                        List.of(new ByteRange(0, 65_536), new ByteRange(131_072, 65_536)),
                        bare.find(root).orElseThrow().heldRanges());
                new LocalFileFinder(bare, List.of(folder), List::of)
                        .takeFromJoinedSet("m.gguf", root, List.of(new ByteRange(0, 320_000)));
                assertEquals(
                        -1,
                        Files.mismatch(
                                folder.resolve("whole"), bare.shardsDirectory().resolve("m.gguf")));
            }
        }
    }

    private static byte[] file(SequencedMap<String, MetadataValue> keys, List<TensorInfo> tensors) {
        GgufWriter.Written written = GgufWriter.write(keys, tensors);
        ByteBuffer bytes = ByteBuffer.allocate((int) written.fileSize()).put(written.header());
        for (TensorInfo tensor : written.gguf().tensors()) {
            byte[] values = new byte[(int) tensor.sizeBytes()];
            new Random(values.length).nextBytes(values);
            bytes.put((int) written.gguf().fileOffset(tensor), values);
        }
        return bytes.array();
    }
}
