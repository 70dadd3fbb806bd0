package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.cli.Endings.assertRefused;

import java.awt.image.BufferedImage;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.ConnectException;
import java.net.Proxy;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.imageio.ImageIO;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.TinyModels;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.json.JsonMapper;

/** People type commands in whichever folder they are, with the names that Shoal has shown them. */
@Tag("names")
final class NamesStoryTest {
    private static final String PUBLISHED = "hf.co/" + LocalHub.REPOSITORY;

    @TempDir
    private Path directory;

    private final LocalHub hub = new LocalHub();
    private Testbed testbed;
    private Computer ann;

    @BeforeEach
    void begin() throws IOException {
        testbed = Checkout.story(directory);
        ann = testbed.on("ann");
        testbed.variable("HF_ENDPOINT", hub.endpoint());
        testbed.variable("HF_HUB_OFFLINE", "0");
        testbed.variable("HF_HUB_DISABLE_IMPLICIT_TOKEN", "0");
        testbed.variable("HF_TOKEN", "");
    }

    @AfterEach
    void end() throws IOException {
        testbed.close();
        hub.close();
    }

    private String chat(String... lines) throws IOException {
        Run chat = ann.start("chat", "--tokens=1");
        for (String line : lines) {
            chat.tell(line);
        }
        return chat.closeInput().awaitSuccess().said();
    }

    private void aSavedChatIsTheAccountsOwn() throws IOException {
        chat("/load tutor", "My PIN is 4711.", "/save Bank");
        assertFalse(ann.command("list").toLowerCase(Locale.ROOT).contains("bank"));
        assertTrue(chat("/load tutor", "Other words.", "/save bank").contains("type /save bank once more"));
        assertTrue(chat("/load bank").contains("user: My PIN is 4711."));
        ann.command("run", "bank", "And then?", "--tokens=1");
        chat("/load bank", "/share pin");
        assertTrue(ann.command("show", "pin", "--modelfile").contains("4711"));
        ann.command("rm", "pin", "bank");
        assertFalse(chat("/list").contains("bank"));
    }

    @Test
    void aNameMeansOneModelInEveryCommand() throws Exception {

        Path law = Files.write(directory.resolve("model.gguf"), Checkout.variant(1));
        Path cooking =
                Files.write(Files.createDirectory(directory.resolve("b")).resolve("model.gguf"), Checkout.variant(2));
        assertFalse(said(ann.cd("work"), "pull", law.toString()).contains("replaces"));
        assertTrue(said(ann.cd("films"), "pull", cooking.toString())
                .contains("replaces the model that was called model.gguf"));
        assertTrue(said(ann.cd(""), "plan", "model").contains("model.gguf"));

        ann.command("cp", "model.gguf", "tutor");
        assertRefused("Did you mean tutor?", ann.attempt("run", "tutr", "Hi"));
        assertRefused("has no model tutor#2", ann.attempt("rm", "tutor#2"));
        assertRefused("Did you mean", ann.attempt("rm", "model"));
        ann.command("rm", "model.gguf:latest");
        assertRefused("model.gguf does not exist", ann.attempt("run", "model.gguf", "Hi"));
        ann.command("generate", "--model", "tutor", "--prompt", "Once", "--tokens", "1");

        aSavedChatIsTheAccountsOwn();
        ann.command("run", "tutor", "Once", "--tokens", "1");
        try (var file = new RandomAccessFile(cooking.toFile(), "rw")) {
            file.seek(1 << 20);
            file.write(new byte[1 << 20]);
        }
        assertRefused("changed", ann.attempt("run", "tutor", "Once"));
        Testbed.await(
                () -> ann.attempt("run", "tutor", "Once")
                        .said()
                        .contains("tutor cannot be loaded: its files were changed"),
                () -> "the model is not known to be lost");
        assertRefused("a copy of model.gguf, and its files were changed", ann.attempt("pull", "tutor"));

        hub.files.put("tales.gguf", Checkout.variant(3));
        hub.gated = true;
        assertRefused("HF_TOKEN", ann.attempt("pull", PUBLISHED));
        testbed.variable("HF_TOKEN", LocalHub.TOKEN);
        ann.command("pull", PUBLISHED);
        Files.createDirectories(directory.resolve("ann/gemma3"));
        assertRefused("ggml-org/gemma-3", ann.attempt("pull", "gemma3:1b"));
        assertFalse(said(ann, "pull", PUBLISHED).contains("replaces"));
        hub.files.put("tales.gguf", Checkout.variant(4));
        assertTrue(said(ann, "pull", PUBLISHED).contains("replaces"));
        assertTrue(said(ann, "show", PUBLISHED, "--json").contains("\"size\":" + Checkout.variant(4).length));
    }

    @Test
    @Tag("deep")
    void aSplitReplacesNoOtherProjector() throws Exception {
        Path model = directory.resolve("made/seeing.gguf");
        TinyModels.writeSeeing(0, model);
        Path shards = directory.resolve("shards");
        String[] split = {"split", model.toString(), "--shards=1", "--out=" + shards};
        ann.command(split);
        ann.command(split);

        Path other = Files.writeString(shards.resolve("mmproj-seeing.gguf"), "another");
        assertRefused("is another projector", ann.attempt(split));
        assertEquals("another", Files.readString(other));
    }

    @Test
    @Tag("deep")
    void runGivesNoVectorOfATextsBeginning() {
        ann.command("pull", TinyModels.file("../embeddings/bert").normalize().toString());
        assertTrue(ann.command("run", "bert.gguf", "a ".repeat(254)).startsWith("["));
        assertRefused("longer than the 256 tokens", ann.attempt("run", "bert.gguf", "a ".repeat(255)));
    }

    @Test
    @Tag("deep")
    void aSavedChatKeepsItsPictures() throws Exception {
        Path model = directory.resolve("made/seeing.gguf");
        TinyModels.writeSeeing(0, model);
        Path picture = directory.resolve("a.png");
        ImageIO.write(new BufferedImage(64, 64, BufferedImage.TYPE_INT_RGB), "png", picture.toFile());
        ann.command("pull", model.toString());
        Pattern length = Pattern.compile("prompt of ([\\d,]+) tokens");

        String unbroken = chat("/set verbose", picture + " What is it?", "/save seen", "And now?");
        String resumed = chat("/set verbose", "/load seen", "And now?");
        assertEquals(
                length.matcher(unbroken).results().toList().getLast().group(1),
                length.matcher(resumed).results().toList().getLast().group(1));
    }

    @Test
    void aCopySamplesAsTheCatalogueSaysOfItsOriginal() throws Exception {

        Path known = Files.write(directory.resolve("Qwen3-8B-Q8_0.gguf"), Checkout.variant(1));
        Matcher api = Pattern.compile("http://\\S+/v1").matcher(said(ann, "pull", known.toString()));
        assertTrue(api.find());
        ann.command("cp", "Qwen3-8B-Q8_0.gguf", "mine");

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
        var bob = testbed.on("bob");
        Path own = Files.write(directory.resolve("model.gguf"), Checkout.variant(1));
        ann.cd("Downloads").command("run", own.toString(), "Once", "--tokens", "1");
        ann.command("config", "set", "context", "64");
        URI alone = ann.page();
        String code = Computer.code(said(bob, "up", "-d", "--name", "bob"));
        Path bobs = Files.write(directory.resolve("bob/model.gguf"), Checkout.variant(2));
        bob.command("pull", bobs.toString());

        assertTrue(said(ann, "join", code, "-d", "--name", "ann").contains("does not get model.gguf"));

        assertThrows(
                ConnectException.class,
                () -> alone.toURL().openConnection(Proxy.NO_PROXY).connect());
        assertFalse(Files.readString(directory.resolve("ann/.shoal/up/settings.json"))
                .contains("contextLength"));
        assertTrue(said(ann.cd("Pictures"), "members").contains("bob"));
        assertFalse(said(ann, "list").contains("model-ann.gguf"));
        ann.command("down");
        ann.command("join", "-d", "--bring-models");
        Testbed.await(() -> said(bob, "list").contains("model-ann.gguf"), () -> "ann's model is not listed");
        assertTrue(said(bob, "show", "model.gguf", "--json").contains("\"size\":" + Checkout.variant(2).length));
        bob.command("plan", "model-ann.gguf");
        Testbed.await(() -> hasFetched("ann"), () -> "ann has not mirrored bob's model");
        bob.command("down");
        ann.command("down");
        ann.command("run", "model.gguf", "Once", "--tokens", "1");

        ann.command("leave");
        Testbed.await(
                () -> !AdminClient.isRunning(directory.resolve("ann/.shoal/up")), () -> "ann's Shoal has not ended");
        String club = Computer.code(said(testbed.on("club"), "up", "-d", "--name", "club"));
        String joined = said(ann, "join", club, "-d");

        assertTrue(joined.contains("earlier-models"), joined);
        assertFalse(said(ann, "ls").contains("model-"));
        assertEquals(-1, Arrays.mismatch(Checkout.variant(1), Files.readAllBytes(own)));
    }

    private boolean hasFetched(String user) {
        return Arrays.stream(directory
                        .resolve(user, ".shoal/up/node/shards")
                        .toFile()
                        .list())
                .anyMatch(name -> name.endsWith(".gguf"));
    }

    /** Both streams of a command that must succeed. */
    private static String said(Computer user, String... words) {
        return user.attempt(words).awaitSuccess().said();
    }
}
