package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.engine.model.ModelFile;
import shoal.testkit.lab.Run;
import shoal.verticles.inferencestage.LongRopeModel;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** A prefix of Shoal 0.6 does not say which of LongRoPE's factors have turned its keys. */
@Tag("deep")
@Tag("publishers")
final class LongRopePrefixIT {
    private static final String TEXT = "Once upon a time there was a little girl who loved to play. ".repeat(6);
    private static final String PROMPT = TEXT + "One day";

    @TempDir
    private Path directory;

    private String model;
    private Testbed testbed;
    private Computer desk;

    @BeforeEach
    void open() throws IOException {
        try (ModelFile stories = ModelFile.open(Checkout.MODEL)) {
            model = new LongRopeModel(stories)
                    .writeTo(directory.resolve("model.gguf"))
                    .toString();
        }
        testbed = Checkout.processes(directory);
        desk = testbed.on("desk");
    }

    @AfterEach
    void close() {
        testbed.close();
    }

    @Test
    void oneOfAShortContextNeverServesALongOne() throws IOException {
        JsonNode alone = generate();
        String file = storeEarlierPrefix(LongRopeModel.ORIGINAL_CONTEXT);

        assertEquals(alone.get("logprobs"), generate().get("logprobs"));
        Run adding = desk.attempt("prefix", "add", model, file);
        assertEquals(1, adding.awaitExit());
        assertTrue(adding.said().contains("--context"), adding::said);
        desk.up(model).awaitLine("ready on ");
        assertEquals(Streams.logprobs(alone), Streams.logprobs(desk, PROMPT, 6));
    }

    @Test
    void oneThatProvesRightIsAddedAndUsed() throws IOException {
        JsonNode alone = generate();
        String file = storeEarlierPrefix(512);
        assertFalse(generate().has("cached_tokens"));

        desk.command("prefix", "add", model, file);

        JsonNode kept = generate();
        assertNotEquals(0, kept.path("cached_tokens").asInt(0));
        assertEquals(alone.get("logprobs"), kept.get("logprobs"));
        assertEquals(1, desk.attempt("prefix", "ls", "--json").out().lines().count());
    }

    /** Puts the prefix into the store that Shoal 0.6 has made of the text, with {@code prefix make --context}. */
    private String storeEarlierPrefix(int context) throws IOException {
        Path earlier = directory.resolve("earlier");
        EarlierVersion.SIXTH.unpack("results", earlier);
        return EarlierVersion.storePrefix(earlier.resolve("context-" + context), desk)
                .toString();
    }

    private JsonNode generate() {
        return desk.attempt(
                        "generate",
                        "--model=" + model,
                        "--prompt=" + PROMPT,
                        "--tokens=6",
                        "--temperature=0",
                        "--logprobs=2",
                        "--json")
                .awaitSuccess()
                .json();
    }
}
