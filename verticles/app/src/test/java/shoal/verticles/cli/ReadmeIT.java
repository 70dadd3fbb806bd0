package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Two machines that share trained models keep the README's promises about serving. One swarm serves all, since a start is dear. */
@Tag("promise")
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
final class ReadmeIT {
    private static final String SMOL = "smollm2:135m";

    @TempDir
    private static Path directory;

    private static Testbed testbed;
    private static Computer desk;
    private static Computer laptop;

    @BeforeAll
    static void moveIn() throws IOException {
        PublishedModels.requireSmol();
        testbed = Checkout.processes(directory).withOptions("--set=compute.device=cpu", "--log-level=info");
        desk = testbed.on("desk").up(Checkout.SPLIT);
        laptop = testbed.on("laptop").join(desk.firstInvitation()).awaitStart();
    }

    @AfterAll
    static void close() {
        if (testbed != null) {
            testbed.close();
        }
    }

    @Test
    @Order(0)
    @EnabledOnOs(OS.LINUX)
    void otherAccountsDoNotSeeTheInvitationInTheListOfProcesses() {
        String shown = laptop.machine().process.info().commandLine().orElseThrow();
        assertTrue(shown.contains(" join ") && !shown.contains("sh1-"), shown);
    }

    @Test
    @Order(1)
    void searchTellsWhereAModelFitsAndRunFetchesLoadsAndChats() {
        String found = laptop.command("search", "smollm");
        assertTrue(found.matches("(?s).*smollm2:135m [^\n]*(desk|laptop)[^\n]* about \\d.*"), found);
        // The command samples, so its words vary.
        JsonNode answer =
                Checkout.JSON.readTree(laptop.command("run", SMOL, "Why is the sky blue?", "--tokens=8", "--json"));
        assertTrue(
                answer.path("tokens").asInt() > 0
                        && !answer.findPath("content").asString("").isBlank(),
                answer::toString);
    }

    @Test
    void aLongPromptIsPrefilledInChunksAndOnceAndItsRepeatsAreDrafted() throws Exception {
        String prompt = "The red fox runs over the hill. ".repeat(40) + "The";
        try (Streams api = smol(1)) {
            long batches = api.counter("shoal_stage_batches_total");
            complete(SMOL, prompt, 1);
            assertTrue(api.counter("shoal_stage_batches_total") - batches >= 2 * 2, "two stages, and several chunks");

            long accepted = api.counter("shoal_accepted_tokens_total");
            JsonNode again = complete(SMOL, prompt, 40);
            assertEquals(
                    " red fox runs over the hill. The".repeat(5),
                    again.at("/choices/0/text").asString());
            assertTrue(again.at("/usage/prompt_tokens_details/cached_tokens").asInt() >= 300, again::toString);
            assertTrue(api.counter("shoal_accepted_tokens_total") > accepted);
        }
    }

    @Test
    void answersShareTheirStepsAndStayTheSame() throws Exception {
        try (Streams api = smol(16)) {
            String alone = api.begin(1).texts().getFirst();
            long before = api.counter("shoal_stage_batches_total");
            List<String> together = api.begin(8).texts();
            long steps = (api.counter("shoal_stage_batches_total") - before) / 2;
            assertEquals(alone, together.getFirst());
            assertTrue(steps < 6 * 16, "eight answers of 16 tokens took " + steps + " steps");
        }
    }

    @Test
    void aTrainedModelReadsAWordInAPicture() throws Exception {
        PublishedModels.require("smolvlm:256m");
        JsonNode recorded = Checkout.recorded("pictures").get(0);
        Path picture = Checkout.trained(recorded.path("picture").asString());
        var question =
                new ChatApi.Question("smolvlm:256m", recorded.path("question").asString(), picture, 40);
        desk.command("pull", "smolvlm:256m");
        assertEquals(
                recorded.path("text").asString().strip(),
                ChatApi.CHAT.ask(desk, question, true).text().strip());
    }

    @Test
    void aTrainedRerankerPutsTheAnswerFirst() throws Exception {
        String model = "hf.co/cross-encoder/ms-marco-MiniLM-L6-v2";
        PublishedModels.require(model);
        desk.command("pull", model);
        ObjectNode request =
                Checkout.JSON.createObjectNode().put("model", model).put("query", "What do bees make?");
        request.putArray("documents")
                .add("Oslo lies in Norway.")
                .add("Bees make honey from nectar.")
                .add("Cows eat grass.");
        assertEquals(1, post("/v1/rerank", request).at("/results/0/index").asInt(-1));
    }

    @Test
    void damagedWeightsAreFoundAndFetchedAgain() throws Exception {
        String model = Checkout.MODEL.getFileName().toString();
        desk.command("pull", Checkout.MODEL.toString());
        JsonNode before = complete(model, "Once upon a time", 16).required("choices");
        byte[] right = Files.readAllBytes(Checkout.MODEL);
        Path copy = laptopsFilesOf(right.length).getFirst();
        byte[] held = Files.readAllBytes(copy); // The laptop may have only its own layers so far.
        int[] places = IntStream.iterate(right.length / 8, at -> at < right.length, at -> at + 200_000)
                .filter(at -> held[at] == right[at] && held[at] != 0)
                .toArray();
        try (var file = new RandomAccessFile(copy.toFile(), "rw")) {
            for (int at : places) {
                file.seek(at);
                file.write(~right[at]);
            }
        }
        try (var api = new Streams(desk.api(), 16, false, model)) {
            api.beginAndLeave(); // An idle machine may not look before its hourly pass.
        }
        laptop.awaitLog("is damaged");
        Testbed.await(
                () -> {
                    try {
                        for (Path file : laptopsFilesOf(right.length)) {
                            byte[] now = Files.readAllBytes(file);
                            if (IntStream.of(places).anyMatch(at -> now[at] == right[at])) {
                                return true;
                            }
                        }
                        return false;
                    } catch (NoSuchFileException moved) {
                        return false;
                    }
                },
                testbed::said);
        // One piece is repaired by now. The finding of each other one may still end an answer.
        JsonNode after;
        int findings = 0;
        do {
            after = Checkout.JSON.readTree(desk.request(
                            "POST",
                            "/v1/completions",
                            completion(model, "Once upon a time", 16).toString())
                    .body());
        } while (after.at("/error/message").asString("").contains("is damaged on laptop")
                && findings++ < places.length);
        assertEquals(before, after.path("choices"), testbed::said);
    }

    /**
     * A file moves to the second folder when it is whole, and back when it is damaged. If the store sees its new time first, it keeps
     * the file as one that the user has changed, and fetches another.
     */
    private static List<Path> laptopsFilesOf(long bytes) {
        return Stream.of("partial", "shards")
                .flatMap(folder -> Stream.of(directory
                        .resolve("laptop/models_cache/join/node/" + folder)
                        .toFile()
                        .listFiles()))
                .filter(file -> file.length() == bytes)
                .map(File::toPath)
                .toList();
    }

    private static Streams smol(int tokens) throws Exception {
        desk.command("pull", SMOL);
        complete(SMOL, "Hello", 1);
        return new Streams(desk.api(), tokens, false, SMOL);
    }

    private static JsonNode complete(String model, String prompt, int tokens) throws Exception {
        return post("/v1/completions", completion(model, prompt, tokens));
    }

    private static ObjectNode completion(String model, String prompt, int tokens) {
        return Checkout.JSON
                .createObjectNode()
                .put("model", model)
                .put("prompt", prompt)
                .put("max_tokens", tokens)
                .put("temperature", 0);
    }

    private static JsonNode post(String path, ObjectNode request) throws Exception {
        var reply = new AtomicReference<JsonNode>();
        ChatApi.send(desk, path, request, reply::set);
        return reply.get();
    }
}
