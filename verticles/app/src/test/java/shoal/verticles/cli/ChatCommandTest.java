package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import java.awt.image.BufferedImage;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.lang.foreign.MemorySegment;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import javax.imageio.ImageIO;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** The commands that sample and talk, in this process with the bundled model. */
class ChatCommandTest {
    private static final JsonMapper JSON = JsonMapper.shared();

    @TempDir
    private static Path given;

    private int exit;
    private String out = "";
    private String err = "";

    @BeforeAll
    static void files() throws IOException {
        try (InputStream model = ChatCommandTest.class.getResourceAsStream("/models/stories-q8_0.gguf")) {
            byte[] bytes = Objects.requireNonNull(model).readAllBytes();
            Files.write(given.resolve("model.gguf"), bytes);
            String text = new String(bytes, StandardCharsets.ISO_8859_1);
            Files.write(
                    given.resolve("plain.gguf"), // whose template has another key
                    text.replace("tokenizer.chat_template", "tokenizer.chat_tempXXXX")
                            .getBytes(StandardCharsets.ISO_8859_1));
        }
        Files.writeString(
                given.resolve("chat.jinja"), "{% for m in messages %}{{ m.role }}: {{ m.content }}\n{% endfor %}");
        Files.writeString(given.resolve("input.json"), """
                {"messages":[{"role":"user","content":"Grüße"}],"add_generation_prompt":true,"who":"Zoë",
                 "now":"2026-11-20T12:00:00"}""");
        Files.writeString(
                given.resolve("full.jinja"),
                "{{ strftime_now('%d %b %Y') }} {{ who }}{% for m in messages %} {{ m.content }}{% endfor %}"
                        + "{% if add_generation_prompt %}>{% endif %}");
    }

    private void run(String input, String... args) {
        run(input.getBytes(StandardCharsets.UTF_8), args);
    }

    private void run(byte[] input, String... args) {
        PrintStream realOut = System.out;
        PrintStream realErr = System.err;
        InputStream realIn = System.in;
        var outBytes = new ByteArrayOutputStream();
        var errBytes = new ByteArrayOutputStream();
        try {
            System.setIn(new ByteArrayInputStream(input));
            System.setOut(new PrintStream(outBytes, true, StandardCharsets.UTF_8));
            System.setErr(new PrintStream(errBytes, true, StandardCharsets.UTF_8));
            List<String> all = new ArrayList<>();
            for (String arg : args) {
                all.add(arg.replace("G/", given + "/"));
            }
            exit = Main.run(Environment.ofProcess(), all.toArray(String[]::new));
        } finally {
            System.setIn(realIn);
            System.setOut(realOut);
            System.setErr(realErr);
        }
        out = outBytes.toString(StandardCharsets.UTF_8);
        err = errBytes.toString(StandardCharsets.UTF_8);
    }

    @Test
    void readsAChatThatWasSavedOnWindows() {
        String script = "/system Grüße\\\r\nto you\r\n/history\r\n";
        for (byte[] saved : List.of(
                ("\uFEFF" + script).getBytes(StandardCharsets.UTF_8),
                ("\uFEFF" + script).getBytes(StandardCharsets.UTF_16LE),
                script.getBytes(StandardCharsets.UTF_16BE))) {
            run(saved, "chat --model G/model.gguf --json --tokens 1".split(" "));
            assertEquals("system: Grüße\nto you\n", err);
        }
        run(script.getBytes(StandardCharsets.ISO_8859_1), "chat --model G/model.gguf --json --tokens 1".split(" "));
        assertEquals(1, exit);
        assertTrue(err.contains("standard input is no text in UTF-8"), err);
    }

    @Test
    void theFilesSamplingHoldsUnlessAnOptionSaysOtherwise() throws IOException {
        byte[] model = Files.readAllBytes(given.resolve("model.gguf"));
        Gguf header = GgufReader.read(MemorySegment.ofArray(model));
        var keys = new LinkedHashMap<>(header.metadata());
        keys.put("general.sampling.temp", new MetadataValue.Float32(9));
        keys.put("general.sampling.top_k", new MetadataValue.Int32(50));
        keys.put("general.sampling.mirostat", new MetadataValue.Int32(1)); // not supported, so left out
        Path file = Files.write(
                given.resolve("hot.gguf"),
                GgufWriter.write(keys, header.tensors()).header());
        Files.write(
                file, Arrays.copyOfRange(model, (int) header.dataOffset(), model.length), StandardOpenOption.APPEND);
        for (String command : List.of("generate --prompt Once", "chat")) {
            UnaryOperator<String> reply = options -> {
                run("Hi\n", (command + " --tokens 4 --model G/" + options).split(" "));
                assertEquals(0, exit, err);
                return out;
            };
            assertEquals(reply.apply("model.gguf --temperature 9 --top-k 50"), reply.apply("hot.gguf"));
            assertEquals(reply.apply("model.gguf"), reply.apply("hot.gguf --temperature 0"));
        }
    }

    @Test
    void perplexityDoesNotDependOnLineEnds() throws IOException {
        var results = new HashSet<String>();
        for (String end : List.of("\n", "\r\n")) {
            Files.writeString(given.resolve("text.txt"), ("Mina had a cat." + end).repeat(8));
            run("", "perplexity G/model.gguf --text G/text.txt --context 16 --chunks 1".split(" "));
            assertEquals(0, exit, err);
            results.add(out);
        }
        assertEquals(1, results.size(), results::toString);
    }

    @Test
    void tagsInAMessageStayText() {
        run("", "generate --model G/model.gguf --chat --prompt <s>old</s> --tokens 1 --json".split(" "));
        assertEquals(
                List.of(1),
                JSON.readTree(out)
                        .get("prompt_tokens")
                        .valueStream()
                        .map(JsonNode::asInt)
                        .filter(id -> id <= 2)
                        .toList());
    }

    @Test
    void applyTemplateAdaptsMessagesAndNamesStrayKeys() throws IOException {
        String command = "apply-template --template G/chat.jinja --input G/keys.json";
        Files.writeString(
                given.resolve("keys.json"),
                "{\"messages\":[{\"role\":\"developer\",\"content\":null,\"contnet\":1}],\r\n\"tool\":[]}",
                StandardCharsets.UTF_16);
        run("", (command + " --adapt").split(" "));
        assertEquals("system: \n", out);
        assertTrue(err.contains("does not know: 'contnet', 'tool'."), err);
        run("", command.split(" "));
        assertEquals("developer: None\n", out);

        Files.writeString(given.resolve("keys.json"), "{\"messages\":[{\"role\":\"User\"}]}");
        run("", command.split(" "));
        assertTrue(err.contains("unusual roles: 'User'."), err);

        run(
                "",
                "generate",
                "--model",
                "G/model.gguf",
                "--prompt=x",
                "--json-schema={\"const\":1,\"maxLenght\":3,\"title\":\"t\"}");
        assertTrue(err.contains("change nothing: 'maxLenght'."), err);

        Files.writeString(given.resolve("keys.json"), "{\"messages\":[],\"messages\":[]}");
        for (String reader : List.of(command, "generate --model G/model.gguf --prompt x --json-schema=@G/keys.json")) {
            run("", reader.split(" "));
            assertEquals(1, exit);
            assertTrue(err.contains("messages stands twice"), err);
        }
    }

    @Test
    void talksByATemplate() {
        String script =
                "Once upon\\\na time\n/again\n\"\"\"\nTwo\nlines\n\"\"\"\n/undo\n/nothing\n/history\n/quit\nnever\n";
        run(
                script,
                "chat",
                "--model",
                "G/model.gguf",
                "--template",
                "G/chat.jinja",
                "--tokens",
                "6",
                "--json",
                "--temperature",
                "1",
                "--system",
                "Be kind.");
        assertEquals(0, exit, err);
        List<JsonNode> replies = out.lines().map(line -> JSON.readTree(line)).toList();
        assertEquals(3, replies.size(), out);
        replies.forEach(reply -> {
            assertEquals("assistant", reply.get("role").asString());
            assertTrue(reply.get("tokens").asInt() <= 6);
        });
        assertFalse(replies.get(0).get("content").equals(replies.get(1).get("content")), "again draws otherwise");
        assertTrue(err.contains("There is no /nothing"), err);
        assertTrue(err.contains("system: Be kind.\nuser: Once upon\na time\nassistant: "), err);
        assertFalse(err.contains("Two"), "undone: " + err);
    }

    /** As gpt-oss writes, whose template refuses thoughts in a message. */
    @Test
    void remembersTheFinalMessageAlone() throws IOException {
        Files.writeString(given.resolve("channels.jinja"), """
                {% for m in messages %}{% if '<|channel|>' in m.content %}{{ raise_exception('channels') }}{% endif %}\
                {{ m.role }}: {{ m.content }}
                {% endfor %}""");
        String reply = "<|channel|>analysis<|message|>Hm<|start|>assistant<|channel|>final<|message|>Yes";
        run(
                "Sure?\nReally?\n",
                "chat",
                "--model",
                "G/model.gguf",
                "--template",
                "G/channels.jinja",
                "--json",
                "--grammar",
                "root ::= \"" + reply + "\"");
        assertEquals(0, exit, err);
        assertEquals(
                List.of("Yes", "Yes"),
                out.lines()
                        .map(line -> JSON.readTree(line).get("content").asString())
                        .toList(),
                err);
    }

    @Test
    void keepsThoughtsApartFromTheAnswer() {
        String grammar = "root ::= \"<think>Hm</think> Yes\"";
        run("Sure?\n", "chat", "--model", "G/model.gguf", "--grammar", grammar);
        assertEquals("Yes", out.strip(), err);
        assertTrue(err.contains("(thinking) Hm"), err);
        run("Sure?\n", "chat", "--model", "G/model.gguf", "--grammar", grammar, "--json");
        assertEquals("Hm", JSON.readTree(out).get("reasoning_content").asString());
        run("Sure?\n", "chat", "--model", "G/model.gguf", "--grammar", grammar, "--json", "--stop=m", "--stop=e");
        assertEquals(
                List.of("Hm", "Y", "stop"),
                Stream.of("reasoning_content", "content", "stopped")
                        .map(key -> JSON.readTree(out).get(key).asString())
                        .toList());
    }

    /** Whose template writes the space before the answer itself, once the answer is a turn that was. */
    @Test
    void remembersAnAnswerFromItsFirstWord() {
        run("Sure?\nReally?\n", "chat", "--model", "G/model.gguf", "--json", "--grammar", "root ::= \" Yes\"");
        assertEquals(0, exit, err);
        List<JsonNode> replies = out.lines().map(line -> JSON.readTree(line)).toList();
        assertEquals("Yes", replies.getFirst().get("content").asString());
        run(
                "",
                "tokenize",
                "--model",
                "G/model.gguf",
                "--json",
                "User: Sure?\nAssistant: Yes\nUser: Really?\nAssistant:");
        assertEquals(
                JSON.readTree(out).get("tokens").size(),
                replies.get(1).get("prompt_tokens").asInt());
        run("Sure?\n", "chat", "G/model.gguf", "--grammar", "root ::= \" Yes\"");
        assertEquals("Yes\n\n", out);
    }

    @Test
    void saysThatTheLikeliestAnswerStaysTheSame() {
        run("/again\nhello\n/again\n", "chat", "--model", "G/model.gguf", "--tokens", "3", "--json", "--logprobs", "2");
        assertEquals(0, exit, err);
        assertTrue(err.contains("There is no question yet."), err);
        assertTrue(err.contains("The answer would be the same"), err);
        JsonNode only = JSON.readTree(out);
        assertEquals(3, only.get("logprobs").size(), out);
        assertEquals(2, only.get("logprobs").get(0).get("top").size(), out);
    }

    @Test
    void aConversationKeepsToTheMemoryThatIsAllowed() {
        String[] chat = {"chat", "--model", "G/model.gguf", "--template", "G/chat.jinja", "--tokens", "8"};
        run("", Stream.concat(Stream.of(chat), Stream.of("--max-memory", "1M")).toArray(String[]::new));
        String needed = err.replaceAll("(?s).*needs ([0-9,]+) bytes.*", "$1").replace(",", "");
        run(
                "word ".repeat(20),
                Stream.concat(Stream.of(chat), Stream.of("--max-memory", needed))
                        .toArray(String[]::new));
        assertTrue(err.contains("but the context length is 8"), err);
    }

    @Test
    void aDraftModelTakesFromTheRoomForTheConversation() {
        String chat = "chat --model G/model.gguf --template G/chat.jinja --tokens 8 --draft G/model.gguf --max-memory ";
        String needed = "1M";
        for (String refusal : List.of("the model needs", "its draft need")) {
            run("", (chat + needed).split(" "));
            needed = err.replaceAll("(?s).*" + refusal + " ([0-9,]+) bytes.*", "$1")
                    .replace(",", "");
        }
        run("word ".repeat(20), (chat + needed).split(" "));
        assertTrue(err.contains("but the context length is 8"), err);
    }

    @Test
    void saysWhatFillsTheContext() {
        run(
                "word ".repeat(600) + "\nhello\n",
                "chat",
                "--model",
                "G/model.gguf",
                "--template",
                "G/chat.jinja",
                "--tokens",
                "3",
                "--json");
        assertEquals(0, exit, err);
        assertTrue(err.contains("but the context length is 512; send a part of it"), err);
        assertEquals(1, out.lines().count(), "the next question is answered: " + out);
    }

    @Test
    void aLongChatLosesItsOldestTurns() {
        run(("word ".repeat(30) + "\n").repeat(8), "chat G/model.gguf --tokens 2 --json".split(" "));
        assertEquals(8, out.lines().count(), err);
        assertEquals(
                1, err.lines().filter(line -> line.contains("oldest turns")).count(), err);
    }

    @Test
    void setChangesWhatTheOptionsChose() {
        run("Hi\n", "chat G/model.gguf --json --temperature 2 --seed 7 --tokens 5 --system Sing.".split(" "));
        String byOptions = out;
        run(
                "/set parameter temperature 2\n/set seed=7\n/set parameter num_predict 5\n/set system \"Sing.\"\n"
                        + "/set parameter top_p 7\n/set parameter temprature 1\n/save it\n/show info\nHi\n",
                "chat G/model.gguf --json --temperature 0 --tokens 1".split(" "));
        assertEquals(byOptions, out);
        for (String said : List.of("top_p cannot be '7'", "Did you mean temperature?", "shoal run ", "512 tokens")) {
            assertTrue(err.contains(said), err);
        }
    }

    @Test
    void takesOllamasOptionsForFormatAndThoughts() throws IOException {
        run("Hi\n/set format {\"const\":2}\nHi\n", "chat", "G/model.gguf", "--format", "{\"const\":1}");
        assertEquals(List.of("1", "2"), List.of(out.strip().split("\\s+")), err);
        run("Hi\n", "chat", "G/model.gguf", "--hidethinking", "--grammar", "root ::= \"<think>Hm</think>Yes\"");
        assertFalse((out + err).contains("Hm"), err);
        Files.writeString(given.resolve("think.jinja"), """
                {% if messages[-1].content == 'Hi' %}{{ raise_exception(enable_thinking ~ ' ' ~ reasoning_effort) }}{% endif %}\
                {% for m in messages %}{{ m.content }}{% endfor %}""");
        Map.of("--think", "True medium", "--think=high", "True high", "--think false", "False low")
                .forEach((option, told) -> {
                    run("Hi\n", ("chat --template G/think.jinja " + option + " G/model.gguf").split(" "));
                    assertTrue(err.contains(told), err);
                });
        run("", "run", "none", "--think=much");
        assertTrue(err.contains("think is 'much'"), err);
    }

    /** A model with messages of its own is a saved chat, which may be too long from the start. */
    @ParameterizedTest
    @ValueSource(strings = {"", "'messages':[{}],"})
    void aSwarmIsSentWhatIsSetAndNothingElse(String saved) throws IOException {
        List<JsonNode> asked = new CopyOnWriteArrayList<>();
        HttpServer swarm = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        Map.of(
                        "/api/show",
                        "{" + saved + "'parameters':'num_ctx 400','capabilities':['vision','thinking']}",
                        "/v1/chat/completions",
                        "data: {'choices':[{'delta':{'content':'Yes'}}]}\n\ndata: [DONE]\n\n")
                .forEach((route, answer) -> swarm.createContext(route, exchange -> {
                    try (exchange) {
                        if (JSON.readTree(exchange.getRequestBody()) instanceof ObjectNode body
                                && body.has("messages")) {
                            asked.add(body.without(List.of("model", "stream", "stream_options")));
                        }
                        exchange.sendResponseHeaders(200, 0);
                        exchange.getResponseBody()
                                .write(answer.replace('\'', '"').getBytes(StandardCharsets.UTF_8));
                    }
                }));
        Path picture = given.resolve("a.png");
        ImageIO.write(new BufferedImage(8, 8, BufferedImage.TYPE_INT_RGB), "png", picture.toFile());
        swarm.start();
        try {
            run(
                    "// Hi\n/set nothink\n/set format json\n/set parameter top_k 3\n/set parameter stop \"a b\" c\n"
                            + picture + " shows what?\n",
                    "chat",
                    "--at",
                    "127.0.0.1:" + swarm.getAddress().getPort());
        } finally {
            swarm.stop(0);
        }
        assertEquals("// Hi", asked.getFirst().at("/messages/0/content").asString(), err);
        assertEquals(
                saved.isEmpty() ? Set.of("messages") : Set.of("messages", "truncate_prompt_tokens", "num_ctx"),
                Set.copyOf(asked.getFirst().propertyNames()));
        assertEquals(
                "image_url", asked.getLast().at("/messages/2/content/0/type").asString(), err);
        assertEquals(JSON.readTree("""
                        {"top_k":3,"stop":["a b","c"],"reasoning_effort":"none","json_schema":{"type":"object"},
                         "truncate_prompt_tokens":300,"num_ctx":300}"""), ((ObjectNode) asked.getLast()).without("messages"));
    }

    @Test
    void aModelWithoutTemplateSaysWhatToDo() {
        run("", "chat", "--model", "G/plain.gguf");
        assertEquals(1, exit);
        assertTrue(err.contains("the model has no chat template") && err.contains("--chat-template FILE"), err);
        assertEquals(1, err.lines().count(), err);
        run("", "generate", "--model", "G/plain.gguf", "--prompt", "x", "--chat");
        assertEquals(1, exit);
        assertTrue(err.contains("the model has no chat template"), err);
    }

    @Test
    void appliesTemplates() {
        run("", "apply-template", "--template", "G/full.jinja", "--input", "G/input.json");
        assertEquals(0, exit, err);
        assertEquals("20 Nov 2026 Zoë Grüße>", out);
        run("", "apply-template", "--template", "G/full.jinja", "--input", "G/input.json", "--json");
        assertEquals("{\"prompt\":\"20 Nov 2026 Zoë Grüße>\"}", out.strip());
        run("", "apply-template", "--model", "G/plain.gguf", "--input", "G/input.json");
        assertEquals(1, exit);
        assertTrue(err.contains("plain.gguf: the model has no chat template"), err);
        run("", "apply-template", "--template", "G/full.jinja", "--input", "G/full.jinja");
        assertEquals(1, exit);
        assertTrue(err.contains("full.jinja is no JSON"), err);
        assertEquals(1, err.lines().count(), err);
    }

    @Test
    void generatesUnderASchemaWithLogprobs() {
        run(
                "",
                "generate",
                "--model",
                "G/model.gguf",
                "--prompt",
                "Answer:",
                "--tokens",
                "60",
                "--json",
                "--logprobs",
                "2",
                "--json-schema",
                "{\"type\":\"object\",\"properties\":{\"age\":{\"type\":\"integer\",\"maximum\":9,\"minimum\":0},"
                        + "\"good\":{\"type\":\"boolean\"}},\"required\":[\"age\",\"good\"]}");
        assertEquals(0, exit, err);
        JsonNode result = JSON.readTree(out);
        assertEquals("eos", result.get("stopped").asString(), out);
        JsonNode answer = JSON.readTree(result.get("text").asString());
        assertTrue(answer.get("age").isIntegralNumber() && answer.get("good").isBoolean(), out);
        JsonNode first = result.get("logprobs").get(0);
        assertEquals(result.get("tokens").size(), result.get("logprobs").size());
        assertEquals(2, first.get("top").size());
        assertTrue(first.get("top").get(0).get("logprob").asDouble()
                >= first.get("logprob").asDouble());
    }

    /** A template comes with a model, and a terminal obeys what it is told between control characters. */
    @Test
    void aComplaintOfATemplateIsShownWithoutControlCharacters() throws IOException {
        Files.writeString(given.resolve("rude.jinja"), "{{ raise_exception('no \033[2J\nthanks') }}");
        run("Hello\n", "chat", "--model", "G/model.gguf", "--template", "G/rude.jinja");
        assertTrue(err.endsWith("\nshoal: no ?[2J?thanks\n"), err);
        String told = "{{ 'User: ' + message['content'] + '\\n' }}"; // a part of the model's own template
        byte[] bytes = Files.readAllBytes(given.resolve("model.gguf"));
        String text = new String(bytes, StandardCharsets.ISO_8859_1);
        String rude = "{{raise_exception('\033[2J')}}";
        Files.write(
                given.resolve("rude.gguf"),
                text.replace(told, rude + " ".repeat(told.length() - rude.length()))
                        .getBytes(StandardCharsets.ISO_8859_1));
        run("", "generate", "--chat", "--model", "G/rude.gguf", "--prompt", "Hello");
        assertEquals("shoal: ?[2J.\n", err);
    }

    @Test
    void whatBeginsWithAnAtSignIsTakenAsItIs() throws IOException {
        Files.writeString(given.resolve("schema.json"), "{ \"type\": \"boolean\" }");
        String prompt = "@" + given.resolve("schema.json");
        run("", "generate", "--model", "G/model.gguf", "--prompt", prompt, "--json", "--json-schema", "@G/schema.json");
        assertEquals(0, exit, err);
        JsonNode result = JSON.readTree(out);
        assertTrue(JSON.readTree(result.get("text").asString()).isBoolean(), out);
        run("", "tokenize", "--model", "G/model.gguf", "--json", prompt);
        assertEquals(JSON.readTree(out).get("tokens"), result.get("prompt_tokens"));
    }

    @Test
    void draftsAndStopTexts() {
        String[] plain = {
            "generate", "--model", "G/model.gguf", "--prompt", "Once upon a time", "--tokens", "40", "--json"
        };
        run("", plain);
        String text = JSON.readTree(out).get("text").asString();
        for (String[] more : List.of(
                new String[] {"--lookup"}, new String[] {"--draft", "G/model.gguf"}, new String[] {"--context-shift"
                })) {
            var args = new ArrayList<>(List.of(plain));
            args.addAll(List.of(more));
            run("", args.toArray(String[]::new));
            assertEquals(0, exit, err);
            assertEquals(text, JSON.readTree(out).get("text").asString(), more[0]);
        }
        var args = new ArrayList<>(List.of(plain));
        args.addAll(List.of("--stop", text.substring(10, 14)));
        run("", args.toArray(String[]::new));
        assertEquals(
                text.substring(0, text.indexOf(text.substring(10, 14))),
                JSON.readTree(out).get("text").asString());
        assertEquals("stop", JSON.readTree(out).get("stopped").asString());
    }

    @Test
    void conflictingDraftOptionsAreRefusedBeforeAnythingIsPrinted() {
        run("", "generate", "--prompt", "Once", "--lookup", "--no-draft");
        assertEquals("shoal: --no-draft and --lookup are given; take one of them.", (out + err).strip());
    }

    @Test
    void wrongSamplingIsOneLine() {
        for (String[] wrong : List.of(
                new String[] {"--mirostat", "1", "--mirostat is 1, allowed are 0 and 2"},
                new String[] {"--typical-p", "2", "typical-p is 2.0, allowed 0..1"},
                new String[] {"--logit-bias", "3=x", "allowed is a number or -inf"},
                new String[] {"--grammar", "root ::= root", "recurses to the left"},
                new String[] {"--grammar-file", "G/none.gbnf", "none.gbnf does not exist"},
                new String[] {"--grammar", "", "the grammar is empty"},
                new String[] {"--logit-bias", "9999=1", "token 9999, but the vocabulary has 1024 tokens"},
                new String[] {"--logprobs", "2", "--logprobs needs --json"},
                new String[] {"--json-schema", " ", "the JSON schema is empty"},
                new String[] {"--json-schema", "{", "the JSON schema is no JSON"},
                new String[] {"--json-schema", "{\"not\":{}}", "'not' can't be kept to by a grammar"},
                new String[] {"--dry-sequence-breaker", "", "a DRY sequence breaker is empty"},
                new String[] {"--logprobs", "21", "logprobs is 21, allowed 0..20"})) {
            run("", "generate", "--model", "G/model.gguf", "--prompt", "x", wrong[0], wrong[1]);
            assertEquals(1, exit, wrong[1] + err);
            assertTrue(err.contains(wrong[2]), err);
            assertEquals(1, err.lines().count(), err);
            assertFalse(err.contains("[Source"), err);
        }
        run("", "generate", "--at", "127.0.0.1:1", "--prompt", "x", "--lookup");
        assertTrue(err.contains("go with --model"), err);
        run("", "generate", "--at", "127.0.0.1:1", "--prompt", "x", "--max-memory", "1M", "--threads", "3");
        assertTrue(err.startsWith("shoal: --threads, --max-memory: such options go with --model"), err);
        run("", "generate", "--model", "G/model.gguf", "--prompt", "x", "--secret-file", "G/none");
        assertTrue(err.startsWith("shoal: --secret-file: such options go with --at"), err);
    }
}
