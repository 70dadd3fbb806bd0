package shoal.verticles.store;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;
import shoal.verticles.disk.WriteFaultInjector;

class FullDiskTest {
    @Test
    void aStoreThatWasClosedOnAFullDiskOpensAgain(@TempDir Path directory) throws IOException {
        Metainfo file =
                new FileHasher(BlockHasher.plain()).hash(Files.write(directory.resolve("file"), new byte[1 << 20]));
        Path root = directory.toRealPath().resolve("store");
        ModelFileStore store = ModelFileStore.open(root, BlockHasher.plain());
        store.begin(file);
        assertTrue(store.pieces()
                .write(file.piecesRoot(), 0, ByteBuffer.allocate(file.pieces().sizeOf(0))));
        try (var _ = new WriteFaultInjector(root, 0)) {
            assertThrows(IOException.class, store::close);
        }
        assertThrows(IOException.class, () -> store.begin(file), "a late download must not write into a closed store");
        try (ModelFileStore again = ModelFileStore.open(root, BlockHasher.plain())) {
            assertEquals(
                    1, again.find(file.piecesRoot()).orElseThrow().verified().count());
        }
    }
}
