package shoal.verticles.cli.swarm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.MalformedException;
import shoal.verticles.cli.Checkout;
import shoal.verticles.disk.WindowsFileSystem;

final class SeedLinksTest {
    @TempDir
    private Path directory;

    @Test
    void onlyTheNamedModelIsLinkedAlsoWithoutAnEnding() throws IOException {
        SeedLinks.create(directory, List.of(Checkout.MODEL), Map.of()).close();
        Path blob = Files.copy(Checkout.MODEL, directory.resolve("sha256-1"));
        try (SeedLinks seeds = SeedLinks.create(directory, List.of(blob), Map.of());
                Stream<Path> links = Files.list(seeds.folder())) {
            Path link = seeds.folder().resolve("sha256-1.gguf");
            assertEquals(List.of(link), links.toList());
            assertTrue(Files.isSameFile(blob, link));
        }
    }

    @Test
    void aFileThatIsNoModelIsRefusedBeforeAnythingIsWritten() throws IOException {
        Path page = Files.writeString(directory.resolve("model.gguf"), "<!doctype html><html></html>");
        assertThrows(
                MalformedException.class, () -> SeedLinks.create(directory.resolve("store"), List.of(page), Map.of()));
        assertFalse(Files.exists(directory.resolve("store")));
    }

    @Test
    @DisabledOnOs(value = OS.WINDOWS, disabledReason = "the imitation of Windows needs inodes")
    void hardLinksGoLikeSymbolicOnesAndOtherFilesStay() throws IOException {
        Path store = WindowsFileSystem.of(directory);
        Path first = Files.write(store.resolve("first.gguf"), Files.readAllBytes(Checkout.MODEL));
        Path second = Files.copy(first, store.resolve("second.gguf"));
        Path link = SeedLinks.place(store, "first.gguf");
        SeedLinks.create(store, List.of(first), Map.of()).close();
        SeedLinks.create(store, List.of(link), Map.of()).close();
        assertTrue(Files.isSameFile(first, link), "a start that resumes keeps it");
        Path pushed = Files.copy(first, SeedLinks.place(store, "pushed.gguf"));
        try (SeedLinks seeds = SeedLinks.create(store, List.of(second), Map.of());
                Stream<Path> links = Files.list(seeds.folder())) {
            assertEquals(
                    List.of(pushed, SeedLinks.place(store, "second.gguf")),
                    links.sorted().toList());
        }
    }
}
