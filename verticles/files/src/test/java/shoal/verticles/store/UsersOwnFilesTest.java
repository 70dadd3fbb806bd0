package shoal.verticles.store;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;

/** A file that a person has copied into the store's folder outlives each way in which the store deletes. */
class UsersOwnFilesTest {
    private static final int SIZE = 16_384;

    @TempDir
    Path root;

    private ModelFileStore store;
    private Path own;

    @BeforeEach
    void open() throws IOException {
        store = ModelFileStore.open(root, BlockHasher.plain());
        own = store.shardsDirectory().resolve("a.gguf");
    }

    @AfterEach
    void close() throws IOException {
        store.close();
    }

    @Test
    void itIsNotTakenForTheDownloadThatItHasMadeNeedless() throws IOException {
        store.begin(metainfo("a.gguf", 1));
        store.remove(copyIn(1));
        assertArrayEquals(bytes(1), Files.readAllBytes(own));
    }

    @ParameterizedTest
    @ValueSource(strings = {"a.gguf", "b.gguf"})
    void itIsNotTakenForAFetchedFileThatItsUserHasDeleted(String name) throws IOException {
        Files.delete(store.settle(fetch(name, 1)).path());
        store.sweep();
        store.remove(copyIn(1));
        assertArrayEquals(bytes(1), Files.readAllBytes(own));
    }

    @Test
    void theQuotaEvictsOnlyWhatWasFetched() throws IOException {
        copyIn(1);
        Path fetched = store.settle(fetch("b.gguf", 2)).path();
        store.quota().limit(2 * SIZE);
        store.hold(fetch("c.gguf", 3), "a stage");
        assertFalse(Files.exists(fetched));

        String refusal =
                assertThrows(IOException.class, () -> fetch("d.gguf", 4)).getMessage();
        assertTrue(refusal.contains("not written by Shoal"), refusal);
        assertArrayEquals(bytes(1), Files.readAllBytes(own));
    }

    @ParameterizedTest
    @CsvSource({"true,true", "true,false", "false,true", "false,false"})
    void aNamesakeDoesNotOverwriteIt(boolean isAdopted, boolean isPushed) throws IOException {
        Files.write(own, bytes(1));
        if (isAdopted) {
            store.adoption().adopt(own);
        }
        Hash256 other = fetch("a.gguf", 2);
        Path arrived = (isPushed ? store.finish(other) : store.settle(other)).path();

        assertArrayEquals(bytes(2), Files.readAllBytes(arrived));
        assertEquals(isPushed, arrived.equals(own));
        try (Stream<Path> all = Files.list(store.shardsDirectory())) {
            Path kept = all.filter(file -> !file.equals(arrived)).findAny().orElseThrow();
            assertArrayEquals(bytes(1), Files.readAllBytes(kept));
        }
    }

    @Test
    void rmOnlyForgetsItWhetherOrNotTheStoreIsOpen() throws IOException {
        copyIn(1);
        Path fetched = store.settle(fetch("b.gguf", 2)).path();
        OfflineStoreListing running = OfflineStoreListing.open(root, store.shardsDirectory());
        assertThrows(IOException.class, () -> running.remove(running.find("a.gguf")));
        store.close();

        OfflineStoreListing stopped = OfflineStoreListing.open(root, store.shardsDirectory());
        stopped.remove(stopped.find("a.gguf"));
        stopped.remove(stopped.find("b.gguf"));

        assertArrayEquals(bytes(1), Files.readAllBytes(own));
        assertFalse(Files.exists(fetched));
        store = ModelFileStore.open(root, BlockHasher.plain());
    }

    @Test
    void aFileThatAnEarlierVersionHasMarkedAsFetchedIsStillDeleted() throws IOException {
        Hash256 fetched = copyIn(1);
        store.close();
        Files.createFile(Files.createDirectories(root.resolve("fetched")).resolve(fetched.toHex()));
        store = ModelFileStore.open(root, BlockHasher.plain());
        store.remove(fetched);
        assertFalse(Files.exists(own));
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aRolesCacheIsTakenOverOnlyFromAVersionWithoutMarks(boolean hadMarks) throws IOException {
        Hash256 file = copyIn(1);
        store.close();
        if (!hadMarks) {
            Files.delete(root.resolve("written"));
        }
        store = ModelFileStore.open(root, BlockHasher.plain());
        store.takeOverUnmarked();
        store.remove(file);
        assertEquals(hadMarks, Files.exists(own));
    }

    private Hash256 copyIn(int seed) throws IOException {
        return store.adoption().adopt(Files.write(own, bytes(seed))).piecesRoot();
    }

    private Hash256 fetch(String name, int seed) throws IOException {
        Hash256 file = store.begin(metainfo(name, seed)).piecesRoot();
        store.pieces().write(file, 0, ByteBuffer.wrap(bytes(seed)));
        return file;
    }

    private static Metainfo metainfo(String name, int seed) {
        var tree = new MerkleTree(Pieces.of(SIZE));
        tree.add(ByteBuffer.wrap(bytes(seed)), BlockHasher.plain());
        return Metainfo.of(name, tree.finish());
    }

    private static byte[] bytes(int seed) {
        var bytes = new byte[SIZE];
        new Random(seed).nextBytes(bytes);
        return bytes;
    }
}
