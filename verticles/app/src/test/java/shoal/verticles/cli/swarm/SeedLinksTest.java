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
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.MalformedException;
import shoal.verticles.cli.Program;

final class SeedLinksTest {
    @TempDir
    private Path directory;

    @Test
    void onlyTheNamedModelIsLinkedAlsoWithoutAnEnding() throws IOException {
        SeedLinks.create(directory, List.of(Program.MODEL), Map.of()).close();
        Path blob = Files.copy(Program.MODEL, directory.resolve("sha256-1"));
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
}
