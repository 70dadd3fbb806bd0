package shoal.verticles.store;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class ModelSplitterTest {
    private static final Path MODELS =
            Path.of(System.getProperty("shoal.repository"), "verticles/src/main/resources/models");

    @Test
    void aSplitReplacesItsOwnShardsAndNoOtherModels(@TempDir Path folder) throws IOException {
        var splitter = new ModelSplitter();
        splitter.split(MODELS.resolve("stories-q8_0.gguf"), 3, folder, "");
        splitter.split(MODELS.resolve("stories-q8_0.gguf"), 2, folder, "");
        byte[] first = Files.readAllBytes(folder.resolve("shard-0.gguf"));
        Path other = MODELS.resolve("stories-moe-q4_0.gguf");
        String refusal = assertThrows(IOException.class, () -> splitter.split(other, 2, folder, ""))
                .getMessage();
        assertTrue(refusal.contains("belongs to another model"), refusal);
        splitter.split(other, 2, folder, "moe-");
        assertArrayEquals(first, Files.readAllBytes(folder.resolve("shard-0.gguf")));
    }
}
