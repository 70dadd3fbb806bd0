package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** OpenAI's and Ollama's SDKs get vectors from a published model that {@code shoal up} serves by its name. */
@Tag("slow")
final class EmbeddingClientsIT {
    private static final String MODEL = "hf.co/sentence-transformers/all-MiniLM-L6-v2";

    @Test
    void javaScript(@TempDir Path directory) throws Exception {
        PublishedModels.require(MODEL);
        ClientPrograms.installNpm(ClientPrograms.SOURCES);
        try (var program = new Program(directory)) {
            var up = program.start(
                    "up",
                    "up",
                    MODEL,
                    "--port",
                    "0",
                    "--store",
                    "store",
                    "--listen-addr",
                    "127.0.0.1",
                    "--set",
                    "quic.port=0");
            String url = up.awaitLine("/v1").replaceFirst(".*(http://\\S+)/v1.*", "$1");
            up.awaitLine("ready on ");
            String report = ClientPrograms.run(
                    directory, ClientPrograms.SOURCES, Map.of("SHOAL_URL", url), List.of("node", "embeddings.test.js"));
            assertTrue(report.contains("pass 3"), report);
        }
    }
}
