package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.machine.Orders;
import tools.jackson.databind.json.JsonMapper;

/** People type commands in whichever folder they are, with the names that Shoal has shown them. */
@Tag("deep")
@Tag("names")
final class OneShoalIT {
    private static final String PUBLISHED = "hf.co/" + LocalHub.REPOSITORY;

    @TempDir
    private Path directory;

    private final LocalHub hub = new LocalHub();
    private Program program;

    @BeforeEach
    void begin() {
        program = new Program(directory);
        program.environment("SHOAL_STORE", "");
        program.environment("HF_ENDPOINT", hub.endpoint());
        program.environment("HF_HUB_OFFLINE", "0");
        program.environment("HF_HUB_DISABLE_IMPLICIT_TOKEN", "0");
        program.environment("HF_TOKEN", "");
    }

    @AfterEach
    void end() throws IOException {
        program.close();
        hub.close();
        for (String store : List.of("ann/.shoal/up", "ann/.shoal/join", "bob/.shoal/up", "club/.shoal/up")) {
            Orders.process(directory.resolve(store)).ifPresent(ProcessHandle::destroyForcibly);
        }
    }

    @Test
    void aNameMeansOneModelInEveryCommand() throws Exception {
        stayOnLoopback("ann");
        Path law = Files.write(directory.resolve("model.gguf"), variant(1));
        Path cooking = Files.write(Files.createDirectory(directory.resolve("b")).resolve("model.gguf"), variant(2));
        assertFalse(run("ann/work", "pull", law.toString()).contains("replaces"));
        assertTrue(
                run("ann/films", "pull", cooking.toString()).contains("replaces the model that was called model.gguf"));
        assertTrue(run("ann", "plan", "model").contains("model.gguf"));

        run("ann", "cp", "model.gguf", "tutor");
        refused("Did you mean tutor?", "ann", "run", "tutr", "Hi");
        refused("has no model tutor#2", "ann", "rm", "tutor#2");
        refused("Did you mean", "ann", "rm", "model");
        run("ann", "rm", "model.gguf:latest");
        refused("model.gguf does not exist", "ann", "run", "model.gguf", "Hi");
        run("ann", "generate", "--model", "tutor", "--prompt", "Once", "--tokens", "1");

        run("ann", "run", "tutor", "Once", "--tokens", "1");
        try (var file = new RandomAccessFile(cooking.toFile(), "rw")) {
            file.seek(1 << 20);
            file.write(new byte[1 << 20]);
        }
        refused("changed", "ann", "run", "tutor", "Once");
        Program.await(
                () -> start("ann", "run", "tutor", "Once")
                        .said()
                        .contains("tutor cannot be loaded: its files were changed"),
                () -> "the model is not known to be lost");

        hub.files.put("tales.gguf", variant(3));
        hub.gated = true;
        refused("HF_TOKEN", "ann", "pull", PUBLISHED);
        program.environment("HF_TOKEN", LocalHub.TOKEN);
        run("ann", "pull", PUBLISHED);
        Files.createDirectories(directory.resolve("ann/gemma3"));
        refused("ggml-org/gemma-3", "ann", "pull", "gemma3:1b");
        assertFalse(run("ann", "pull", PUBLISHED).contains("replaces"));
        hub.files.put("tales.gguf", variant(4));
        assertTrue(run("ann", "pull", PUBLISHED).contains("replaces"));
        assertTrue(run("ann", "show", PUBLISHED, "--json").contains("\"size\":" + variant(4).length));
    }

    @Test
    void aCopySamplesAsTheCatalogueSaysOfItsOriginal() throws Exception {
        stayOnLoopback("ann");
        Path known = Files.write(directory.resolve("Qwen3-8B-Q8_0.gguf"), variant(1));
        Matcher api = Pattern.compile("http://\\S+/v1").matcher(run("ann", "pull", known.toString()));
        assertTrue(api.find());
        run("ann", "cp", "Qwen3-8B-Q8_0.gguf", "mine");

        var texts = new ArrayList<String>();
        try (HttpClient http = HttpClient.newHttpClient()) {
            for (String sampling :
                    List.of("", ",'temperature':0.6,'top_k':20,'top_p':0.95", ",'temperature':1,'top_k':0,'top_p':1")) {
                String body = ("{'model':'mine','prompt':'Once','seed':5,'max_tokens':60" + sampling + "}")
                        .replace('\'', '"');
                HttpRequest request = HttpRequest.newBuilder(URI.create(api.group() + "/completions"))
                        .header("Content-Type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofString(body))
                        .build();
                texts.add(JsonMapper.shared()
                        .readTree(http.send(request, HttpResponse.BodyHandlers.ofString())
                                .body())
                        .at("/choices/0/text")
                        .asString());
            }
        }
        assertEquals(texts.get(1), texts.get(0));
        assertNotEquals(texts.get(2), texts.get(0));
    }

    @Test
    void whoTriesItAloneAndJoinsHasOneShoalAndKeepsEachSwarmsModelsApart() throws Exception {
        for (String user : List.of("ann", "bob", "club")) {
            stayOnLoopback(user);
        }
        Path own = Files.write(directory.resolve("model.gguf"), variant(1));
        run("ann/Downloads", "run", own.toString(), "Once", "--tokens", "1");
        run("ann", "config", "set", "context", "64");
        long alone =
                Orders.process(directory.resolve("ann/.shoal/up")).orElseThrow().pid();
        String code = code(run("bob", "up", "-d", "--name", "bob"));
        Path bobs = Files.write(directory.resolve("bob/model.gguf"), variant(2));
        run("bob", "pull", bobs.toString());

        assertTrue(run("ann", "join", code, "-d", "--name", "ann").contains("does not get model.gguf"));

        assertTrue(ProcessHandle.of(alone).flatMap(old -> old.info().command()).isEmpty());
        assertFalse(Files.readString(directory.resolve("ann/.shoal/up/settings.json"))
                .contains("contextLength"));
        assertTrue(run("ann/Pictures", "members").contains("bob"));
        assertFalse(run("ann", "list").contains("model-ann.gguf"));
        run("ann", "down");
        run("ann", "join", "-d", "--bring-models");
        Program.await(() -> run("bob", "list").contains("model-ann.gguf"), () -> "ann's model is not listed");
        assertTrue(run("bob", "show", "model.gguf", "--json").contains("\"size\":" + variant(2).length));
        run("bob", "plan", "model-ann.gguf");
        Program.await(() -> hasFetched("ann"), () -> "ann has not mirrored bob's model");
        run("bob", "down");
        run("ann", "down");
        run("ann", "run", "model.gguf", "Once", "--tokens", "1");

        run("ann", "leave");
        Program.await(() -> !Orders.isRunning(directory.resolve("ann/.shoal/up")), () -> "ann's Shoal has not ended");
        String club = code(run("club", "up", "-d", "--name", "club"));
        String joined = run("ann", "join", club, "-d");

        assertTrue(joined.contains("earlier-models"), joined);
        assertFalse(run("ann", "ls").contains("model-"));
        assertEquals(-1, Arrays.mismatch(variant(1), Files.readAllBytes(own)));
    }

    private boolean hasFetched(String user) {
        return Arrays.stream(directory
                        .resolve(user, ".shoal/up/node/shards")
                        .toFile()
                        .list())
                .anyMatch(name -> name.endsWith(".gguf"));
    }

    /** The bundled model with another hash. */
    private static byte[] variant(int number) throws IOException {
        return Arrays.copyOf(Files.readAllBytes(Program.MODEL), (int) Files.size(Program.MODEL) + 32 * number);
    }

    private static String code(String said) {
        return JoinIT.code(
                said.lines().filter(line -> line.contains("sh1-")).findFirst().orElseThrow());
    }

    private void stayOnLoopback(String user) throws IOException {
        Files.writeString(
                Files.createDirectories(directory.resolve(user, ".shoal")).resolve("settings.json"),
                "{\"quic.host\": \"127.0.0.1\", \"quic.port\": 0, \"api.port\": 0}");
    }

    /** @param folder below the directory; its first part is the user's home */
    private Program.Running start(String folder, String... words) {
        Path home = directory.resolve(Path.of(folder).getName(0));
        program.environment("HOME", home.toString());
        program.environment("HF_HOME", home.resolve("hf").toString());
        return program.run(folder, words);
    }

    private String run(String folder, String... words) {
        Program.Running run = start(folder, words);
        assertEquals(0, run.awaitExit(), run::said);
        return run.said();
    }

    private void refused(String why, String folder, String... words) {
        Program.Running run = start(folder, words);
        assertNotEquals(0, run.awaitExit(), run::said);
        assertTrue(run.said().contains(why), run::said);
    }
}
