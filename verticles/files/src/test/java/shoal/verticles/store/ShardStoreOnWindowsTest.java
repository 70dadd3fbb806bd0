package shoal.verticles.store;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import shoal.codec.metainfo.BlockHasher;
import shoal.verticles.disk.UnderWindowsRules;
import shoal.verticles.disk.WindowsFileSystem;

@UnderWindowsRules
class ShardStoreOnWindowsTest extends ModelFileStoreTest {
    @Test
    void anotherProcessLearnsWhoHasTheStore() throws IOException {
        try (ModelFileStore store = ModelFileStore.open(directory, BlockHasher.plain())) {
            Path seenByAnother = WindowsFileSystem.of(store.root());
            String owner = "another Shoal (process " + ProcessHandle.current().pid() + ")";
            assertEquals(
                    owner,
                    OfflineStoreListing.open(seenByAnother, seenByAnother).openIn());
            IOException inUse =
                    assertThrows(IOException.class, () -> ModelFileStore.open(seenByAnother, BlockHasher.plain()));
            assertTrue(inUse.getMessage().contains(owner), inUse.getMessage());
        }
    }
}
