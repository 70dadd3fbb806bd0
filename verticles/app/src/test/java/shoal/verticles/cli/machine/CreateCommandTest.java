package shoal.verticles.cli.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.environment.Environment;

class CreateCommandTest {
    @Test
    void aFileAfterFromLiesBesideTheModelfile(@TempDir Path folder) throws IOException {
        Path modelfile = folder.resolve("Modelfile");
        String model = Files.createFile(folder.resolve("my model.gguf")).toString();
        for (String from : List.of("my model.gguf", "./my model.gguf", model)) {
            assertEquals(model, CreateCommand.source(Environment.ofProcess(), modelfile, "FROM", from));
        }
        assertEquals(folder.toString(), CreateCommand.source(Environment.ofProcess(), modelfile, "FROM", "."));
        for (String name : List.of("qwen3:8b", "hf.co/a/b:Q4_K_M", "pulled.gguf")) {
            assertEquals(name, CreateCommand.source(Environment.ofProcess(), modelfile, "FROM", name));
        }
        assertThrows(
                IOException.class,
                () -> CreateCommand.source(Environment.ofProcess(), modelfile, "FROM", "./other.gguf"));
    }
}
