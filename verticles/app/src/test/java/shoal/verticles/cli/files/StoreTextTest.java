package shoal.verticles.cli.files;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.metainfo.BlockHasher;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.store.FileHasher;
import shoal.verticles.store.OfflineStoreListing;
import shoal.verticles.store.StoredFile;

final class StoreTextTest {
    @Test
    void itFitsTheWidthLeavesLoansOutAndPointsToList(@TempDir Path directory) throws IOException {
        List<OfflineStoreListing.Item> items = List.of(
                item(directory.resolve("long".repeat(30) + ".gguf")), item(directory.resolve("a" + StoredFile.LOAN)));
        String text = StoreText.of(items, List.of(), 6000, Path.of("store"), new TerminalSize(24, 60));
        assertTrue(text.lines().allMatch(line -> line.length() <= 60) && text.contains("shoal list"), text);
        assertEquals(1, text.lines().filter(line -> line.contains("3 kB")).count(), text);
    }

    private static OfflineStoreListing.Item item(Path file) throws IOException {
        var metainfo = new FileHasher(BlockHasher.plain()).hash(Files.write(file, new byte[3000]));
        return new OfflineStoreListing.Item(file, metainfo, 3000, false, false, List.of(), Instant.EPOCH);
    }
}
