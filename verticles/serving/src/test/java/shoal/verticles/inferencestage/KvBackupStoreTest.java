package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Executors;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.KvCacheFrame;
import shoal.core.prefix.KvBackupIndex;
import shoal.core.prefix.KvBackupSource;
import shoal.core.prefix.KvMessage;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.verticles.TinyModels;

/** What a node that stands by keeps of another one's keys and values, and what it refuses. */
class KvBackupStoreTest {
    private static final LayerRange LAYERS = new LayerRange(0, 3);

    private static Kernels kernels;
    private static final NodeId SENDER = new NodeId(Hash256.ZERO);
    private static ModelFile file;
    private static Stage stage;

    @BeforeAll
    static void open() throws Exception {
        var settings = new KernelSettings(null, 1);
        kernels = KernelChoice.of(settings).provider().open(settings);
        file = ModelFile.open(Path.of(System.getProperty("shoal.repository"))
                .resolve("verticles/src/main/resources/models/stories-q8_0.gguf"));
        stage = Architectures.open(file, LAYERS, new StageSettings(kernels, 512, CacheType.F16));
    }

    @AfterAll
    static void close() {
        stage.close();
        file.close();
        kernels.close();
    }

    /** A sequence of some positions that was computed here. */
    private static SequenceMemory computed(int positions) {
        SequenceMemory memory = stage.openSequence();
        int[] ids = new int[positions];
        for (int i = 0; i < positions; i++) {
            ids[i] = 5 + 7 * i % 400;
        }
        var batch = new Batch(
                List.of(new Batch.Slice(memory, 0, positions, Batch.Wanted.NONE)), new Batch.Input.Tokens(ids));
        stage.run(batch, MemorySegment.ofArray(new byte[Math.toIntExact(stage.outputBytes(batch))]));
        return memory;
    }

    private static byte[] bytes(SequenceMemory memory, int first, int positions) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment whole = arena.allocate(KeyValuePages.sealedBytes(memory.shape(), positions), 64);
            var pages = KeyValuePages.in(whole, memory.shape(), first, positions);
            memory.copyTo(pages);
            return pages.sealed().toArray(ValueLayout.JAVA_BYTE);
        }
    }

    private static KvCacheFrame.KeyValues frame(long session, int first, int positions, byte[] pages) {
        return new KvCacheFrame.KeyValues(
                7, Hash256.ZERO, LAYERS, session, first, positions, "order", ByteBuffer.wrap(pages));
    }

    private static SequenceMemory take(
            KvBackupStore shelf, Stage of, Predicate<NodeId> senders, long session, int positions) {
        SequenceMemory memory = of.openSequence();
        if (shelf.take(7, of, senders, session, positions, memory)) {
            return memory;
        }
        memory.close();
        return null;
    }

    /** To the last bit, though they came in parts. */
    @Test
    void whatIsTakenUpIsWhatWasComputed() {
        try (var shelf = new KvBackupStore(1 << 26);
                SequenceMemory memory = computed(70)) {
            shelf.put(stage, SENDER, frame(5, 0, 16, bytes(memory, 0, 16)));
            shelf.put(stage, SENDER, frame(5, 16, 48, bytes(memory, 16, 48)));
            assertEquals(Map.of(5L, 64), shelf.held(7, stage, SENDER::equals).positions());
            assertTrue(shelf.held(7, stage, SENDER::equals).nanosPerPosition() > 0, "measured");
            assertEquals(Map.of(), shelf.held(8, stage, SENDER::equals).positions(), "of another pipeline");
            assertNull(take(shelf, stage, _ -> false, 5, 48), "of another sender");
            assertNull(take(shelf, stage, SENDER::equals, 5, 65), "more than is here");
            try (SequenceMemory taken = take(shelf, stage, SENDER::equals, 5, 48)) {
                assertNotNull(taken);
                assertEquals(48, taken.length());
                assertArrayEquals(bytes(memory, 0, 48), bytes(taken, 0, 48));
            }
            assertEquals(0, shelf.sizeBytes());
            assertNull(take(shelf, stage, SENDER::equals, 5, 16), "it was taken");
        }
    }

    @Test
    void aSectionAsksForThePagesThatItsBackupLacksAndWaitsForThem() throws Exception {
        var key = new KvBackupIndex.Key(new KvBackupSource(7, LAYERS, SENDER), 5);
        try (var shelf = new KvBackupStore(1 << 26);
                SequenceMemory memory = computed(32);
                var link = Executors.newSingleThreadExecutor()) {
            shelf.await(key, 32, Duration.ofHours(1)); // No stage sends this sequence.
            shelf.begin(stage, SENDER, new KvMessage.BeginBackup(7, Hash256.ZERO, LAYERS, "order", 5, 0, 0), window -> {
                if (window.awaited() == 32) {
                    link.execute(() -> shelf.put(stage, SENDER, frame(5, 0, 32, bytes(memory, 0, 32))));
                }
            });
            shelf.await(key, 32, Duration.ofHours(1));
            assertEquals(32, shelf.reach(7, LAYERS, 5, 0));
            shelf.await(key, 48, Duration.ofMillis(1));
        }
    }

    @Test
    void aStallDoesNotMakeBackupsLookSlow() {
        try (var shelf = new KvBackupStore(1 << 26);
                SequenceMemory memory = computed(16)) {
            shelf.measured(stage, 1_000_000_000, 16);
            shelf.measured(stage, 16, 16);
            shelf.put(stage, SENDER, frame(5, 0, 16, bytes(memory, 0, 16)));
            assertEquals(1, shelf.held(7, stage, SENDER::equals).nanosPerPosition());
        }
    }

    @Test
    void onlyWhatGoesOnIsKept() {
        try (var shelf = new KvBackupStore(1 << 26);
                SequenceMemory memory = computed(64)) {
            shelf.put(stage, SENDER, frame(5, 16, 16, bytes(memory, 16, 16)));
            assertEquals(Map.of(), shelf.held(7, stage, SENDER::equals).positions(), "without its beginning");
            shelf.put(stage, SENDER, frame(5, 0, 32, bytes(memory, 0, 32)));
            shelf.put(stage, SENDER, frame(5, 0, 32, bytes(memory, 0, 32)));
            shelf.put(stage, SENDER, frame(5, 48, 16, bytes(memory, 48, 16)));
            assertEquals(Map.of(5L, 32), shelf.held(7, stage, SENDER::equals).positions());
            shelf.release(new BatchFrame.Release(8, 0, List.of(5L)), SENDER::equals);
            assertEquals(Map.of(5L, 32), shelf.held(7, stage, SENDER::equals).positions(), "another pipeline's");
            shelf.release(new BatchFrame.Release(7, 0, List.of(5L)), SENDER::equals);
            assertEquals(Map.of(), shelf.held(7, stage, SENDER::equals).positions());
            assertEquals(0, shelf.sizeBytes());
        }
    }

    @Test
    void whatWasAddedToLongestAgoGoesFirst() {
        try (SequenceMemory memory = computed(64)) {
            byte[] page = bytes(memory, 0, 16);
            try (var shelf = new KvBackupStore(3L * page.length)) {
                for (long session = 1; session <= 3; session++) {
                    shelf.put(stage, SENDER, frame(session, 0, 16, page));
                }
                shelf.put(stage, SENDER, frame(1, 16, 16, bytes(memory, 16, 16)));
                assertEquals(
                        Map.of(1L, 32, 3L, 16),
                        shelf.held(7, stage, SENDER::equals).positions());
                shelf.put(stage, SENDER, frame(9, 0, 64, bytes(memory, 0, 64)));
                assertEquals(
                        Map.of(1L, 32, 3L, 16),
                        shelf.held(7, stage, SENDER::equals).positions(),
                        "larger than all");
                assertEquals(3L * page.length, shelf.sizeBytes());
                shelf.drop(stage);
                assertEquals(0, shelf.sizeBytes());
            }
            try (var none = new KvBackupStore(0)) {
                none.put(stage, SENDER, frame(1, 0, 16, page));
                assertEquals(Map.of(), none.held(7, stage, SENDER::equals).positions());
            }
        }
    }

    @Test
    void whatIsNoSuchPageIsRefused() {
        try (var shelf = new KvBackupStore(1 << 26);
                SequenceMemory memory = computed(64)) {
            byte[] page = bytes(memory, 0, 16);
            byte[] flipped = page.clone();
            flipped[flipped.length - 1] ^= 1;
            assertThrows(MalformedException.class, () -> shelf.put(stage, SENDER, frame(1, 0, 16, flipped)));
            assertThrows(MalformedException.class, () -> shelf.put(stage, SENDER, frame(1, 0, 32, page)));
            assertThrows(
                    MalformedException.class, () -> shelf.put(stage, SENDER, frame(1, 0, 16, bytes(memory, 16, 16))));
            assertThrows(
                    MalformedException.class, () -> shelf.put(stage, SENDER, frame(1, 0, 17, bytes(memory, 0, 17))));
            assertThrows(MalformedException.class, () -> shelf.put(stage, SENDER, frame(1, 0, 16, new byte[10])));
            assertEquals(0, shelf.sizeBytes());
        }
    }

    /** The first layer has a state and no pages. */
    @Test
    void aSnapshotCountsOnceItIsWholeAndKeepsToTheBound() throws IOException {
        var layer = new LayerRange(0, 0);
        try (ModelFile model = ModelFile.open(TinyModels.file("qwen35"));
                Stage recurrent = Architectures.open(model, layer, StageSettings.of(kernels))) {
            var state = new byte[(int) recurrent.memory().snapshotBytes()];
            new Random(1).nextBytes(state);
            int half = state.length / 2;
            BiFunction<Integer, Integer, KvCacheFrame.SnapshotPart> part =
                    (length, offset) -> new KvCacheFrame.SnapshotPart(
                            7,
                            Hash256.ZERO,
                            layer,
                            5,
                            length,
                            state.length,
                            offset,
                            "order",
                            ByteBuffer.wrap(state, offset, half));
            for (int room = 1; room <= 2; room++) {
                try (var shelf = new KvBackupStore((long) room * state.length)) {
                    shelf.put(recurrent, SENDER, part.apply(256, 0));
                    shelf.put(recurrent, SENDER, part.apply(256, half));
                    shelf.put(recurrent, SENDER, part.apply(512, 0));
                    shelf.put(recurrent, SENDER, part.apply(768, half));
                    assertEquals(
                            room == 1 ? Map.of() : Map.of(5L, 256),
                            shelf.held(7, recurrent, SENDER::equals).positions());
                    assertEquals(room * state.length, shelf.sizeBytes());
                    shelf.put(recurrent, SENDER, part.apply(512, half));
                    assertNull(take(shelf, recurrent, SENDER::equals, 5, 256));
                    try (SequenceMemory taken = take(shelf, recurrent, SENDER::equals, 5, 512)) {
                        var back = new byte[state.length];
                        taken.copySnapshotTo(512, MemorySegment.ofArray(back));
                        assertArrayEquals(state, back);
                    }
                    assertEquals(0, shelf.sizeBytes());
                    assertThrows(MalformedException.class, () -> shelf.put(stage, SENDER, part.apply(256, 0)));
                }
            }
            assertThrows(
                    MalformedException.class, () -> new KvBackupStore(half).put(recurrent, SENDER, part.apply(256, 0)));
        }
    }

    @Test
    void aClearingDropsTheBackupsOfAStageThatIsGone() {
        try (var shelf = new KvBackupStore(1 << 26);
                SequenceMemory memory = computed(16)) {
            Consumer<KvMessage.Window> line = _ -> {};
            shelf.begin(stage, SENDER, new KvMessage.BeginBackup(7, Hash256.ZERO, LAYERS, "order", 5, 0, 0), line);
            shelf.put(stage, SENDER, frame(5, 0, 16, bytes(memory, 0, 16)));
            shelf.dropOrphans();
            assertTrue(shelf.sizeBytes() > 0);
            shelf.disconnected(line);
            shelf.dropOrphans();
            assertEquals(0, shelf.sizeBytes());
        }
    }
}
