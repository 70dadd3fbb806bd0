package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.codec.gguf.Gguf;
import shoal.engine.arch.Architectures;
import shoal.engine.model.ModelFile;
import shoal.engine.model.ModelKeys;
import shoal.verticles.testbed.Computer;
import tools.jackson.databind.JsonNode;

/** Each family gives the results of transformers, on a tiny model that src/test/publishers makes and llama.cpp's converter writes. */
@Tag("deep")
@Tag("publishers")
final class PublishersIT {
    private static final Path PROGRAMS = BrowserPrograms.installedByCi("transformers-5.27.1-converter-0.3.38");

    /** Of a log probability, and of a value in an embedding of the length 1. Both sides compute in F32. */
    private static final double TOLERANCE = 2e-3;

    private static final double EMBEDDING_TOLERANCE = 1e-4;

    /** The tests of native-bridge share them. */
    private static final Path MODELS = Checkout.REPOSITORY.resolve("target/publishers");

    @TempDir
    Path directory;

    @BeforeAll
    static void makeAll(@TempDir Path scratch) throws Exception {
        make(scratch, MODELS, List.of());
    }

    /** @param names none for all */
    static void make(Path scratch, Path models, List<String> names) throws Exception {

        assumeTrue(Files.isDirectory(PROGRAMS), "transformers is missing; install it with .ci/install.sh transformers");
        Path log = scratch.resolve("make.log");
        var command = new ArrayList<>(List.of(
                PROGRAMS.resolve("bin/python").toString(),
                "-B",
                Checkout.REPOSITORY
                        .resolve("verticles/app/src/test/publishers/make.py")
                        .toString(),
                PROGRAMS.resolve("converter").toString(),
                models.toString()));
        command.addAll(names);
        Process python = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        assertEquals(0, python.waitFor(), Files.readString(log));
    }

    static List<String> names() throws IOException {
        try (Stream<Path> files = Files.list(MODELS)) {
            return files.map(file -> file.getFileName().toString())
                    .filter(name -> name.endsWith(".json"))
                    .map(name -> name.replace(".json", ""))
                    .sorted()
                    .toList();
        }
    }

    private static Gguf header(String name) throws IOException {
        try (ModelFile file = ModelFile.open(MODELS.resolve(name + ".gguf"))) {
            return file.header();
        }
    }

    @Test
    void noFamilyIsLeftOut() throws IOException {
        var left = new TreeSet<>(Architectures.names());
        for (String name : names()) {
            left.remove(header(name).architecture());
        }
        assertEquals(List.of("bert"), List.copyOf(left), "PublishedEmbeddingsTest holds trained BERT models");
    }

    @ParameterizedTest
    @MethodSource("names")
    void itsResultsAreThePublishers(String name) throws Exception {
        JsonNode expected = Checkout.JSON.readTree(MODELS.resolve(name + ".json"));
        assertFalse(expected.has("error"), () -> expected.get("error").asString());
        assertEquals(List.of(), ModelKeys.unknown(header(name)));
        double tolerance = expected.has("embedding") ? EMBEDDING_TOLERANCE : TOLERANCE;
        assertTrue(expected.get("control").asDouble() > 5 * tolerance, "the prompt does not try the changed setting");
        String file = MODELS.resolve(name + ".gguf").toString();
        String prompt = expected.get("prompt").asString();
        try (var testbed = Checkout.processes(directory)) {
            Computer desk = testbed.on("desk");
            if (expected.has("embedding")) {
                desk.up(file).awaitLine("ready on ");
                String answer = desk.request(
                                "POST", "/v1/embeddings", Checkout.JSON.writeValueAsString(Map.of("input", prompt)))
                        .body();
                JsonNode values = Checkout.JSON.readTree(answer).at("/data/0/embedding");
                assertEquals(expected.get("embedding").size(), values.size(), answer);
                for (int i = 0; i < values.size(); i++) {
                    assertEquals(
                            expected.get("embedding").get(i).asDouble(),
                            values.get(i).asDouble(),
                            tolerance);
                }
            } else {
                assertSteps(
                        expected,
                        desk.attempt(
                                        "generate",
                                        "--model=" + file,
                                        "--prompt=" + prompt,
                                        "--context=" + expected.get("context"),
                                        "--tokens=" + expected.get("top").size(),
                                        "--temperature=0",
                                        "--logprobs=20",
                                        "--cache-type=f32",
                                        "--json")
                                .json());
            }
        }
    }

    /** Two tokens may tie, and behind another token the results differ rightly. */
    private static void assertSteps(JsonNode expected, JsonNode answer) {
        assertEquals(expected.get("prompt_tokens"), answer.get("prompt_tokens"));
        assertFalse(answer.path("logprobs").isEmpty());
        for (int step = 0; step < answer.get("logprobs").size(); step++) {
            JsonNode ours = answer.get("logprobs").get(step);
            JsonNode theirs = expected.get("top").get(step);
            var logprobs = new HashMap<Integer, Double>();
            ours.get("top")
                    .forEach(each -> logprobs.put(
                            each.get("id").asInt(), each.get("logprob").asDouble()));
            for (JsonNode pair : theirs) {
                assertEquals(
                        pair.get(1).asDouble(),
                        logprobs.getOrDefault(pair.get(0).asInt(), Collections.min(logprobs.values())),
                        TOLERANCE,
                        "step " + step);
            }
            if (ours.get("id").asInt() != theirs.at("/0/0").asInt()) {
                return;
            }
        }
    }
}
