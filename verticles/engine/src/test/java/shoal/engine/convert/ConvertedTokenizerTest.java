package shoal.engine.convert;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collection;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.text.Detokenizer;
import shoal.codec.text.Tokenizer;
import shoal.engine.model.ModelFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Converted tokenizers give the ids of the tokenizers and sentencepiece libraries. */
class ConvertedTokenizerTest {
    private static final JsonNode REFERENCES = TinyCheckpoint.json("tokenizers.json");
    private static final JsonNode TEXTS = TinyCheckpoint.json("texts.json");

    private TinyCheckpoint checkpoint;

    @BeforeEach
    void writeCheckpoint(@TempDir Path temp) throws IOException {
        checkpoint = new TinyCheckpoint(temp, "llama");
    }

    static Collection<String> pipelines() {
        return REFERENCES.propertyNames();
    }

    @ParameterizedTest
    @MethodSource("pipelines")
    void tokenizerJson(String name) throws IOException {
        checkpoint.useTokenizer(name);
        assertIds(REFERENCES.get(name).get("ids"));
    }

    @Test
    void tokenizerModelWithAddedTokens() throws IOException {
        checkpoint.set("special_tokens_map.json", "'bos_token': {'content': '<s>'}");
        checkpoint.set("added_tokens.json", "'<|im_end|>': 400, '<no_embedding>': 512");
        assertIds(TEXTS.get("sentencepiece"));
        assertArrayEquals(new int[] {400, 2}, checkpoint.tokenizer().encode("<|im_end|></s>", false, true));
    }

    @Test
    void tokenizerModelKnowsItsOwnSpecialTokens() throws IOException {
        assertIds(TEXTS.get("sentencepiece"));
    }

    @Test
    void vocabAndMerges() throws IOException {
        JsonNode tokenizer = TinyCheckpoint.json("byte-level.json");
        Files.delete(checkpoint.folder.resolve("tokenizer.model"));
        checkpoint.write("vocab.json", tokenizer.at("/model/vocab").toString());
        checkpoint.write(
                "merges.txt",
                tokenizer
                        .at("/model/merges")
                        .valueStream()
                        .map(pair -> pair.get(0).asString() + " " + pair.get(1).asString())
                        .collect(Collectors.joining("\r\n", "#version: 0.2\r\n", "\r\n")));
        ObjectNode added = TinyCheckpoint.JSON.createObjectNode();
        tokenizer.get("added_tokens").forEach(token -> added.set(token.get("id").toString(), token));
        checkpoint.set(
                "tokenizer_config.json", "'tokenizer_class': 'Qwen2Tokenizer', 'added_tokens_decoder': " + added);
        assertIds(REFERENCES.at("/qwen/ids"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"llama3", "gemma"})
    void controlTokensStayTextUnlessAskedFor(String name) throws IOException {
        checkpoint.useTokenizer(name);
        Tokenizer tokenizer = checkpoint.tokenizer();
        String text = "<think>a   b</s>🐟<|end|>";
        assertEquals(text, decode(tokenizer, tokenizer.encode(text, false, false)));
        assertEquals("<think>a   b</s>🐟", decode(tokenizer, tokenizer.encode(text, false, true)));
    }

    @Test
    void generationEndsAtEveryListedIdAndNotAtAnHtmlTag() throws IOException {
        int end = checkpoint.useTokenizer("qwen").at("/added_tokens/2/id").asInt();
        checkpoint.set("config.json", "'eos_token_id': 9, 'pad_token_id': -1");
        checkpoint.set("tokenizer_config.json", "'eos_token': '<|end|>'");
        assertEquals(Set.of(9, end), checkpoint.tokenizer().endOfGeneration());
        checkpoint.set("generation_config.json", "'eos_token_id': [20, 21, 22, 23]");
        assertEquals(Set.of(20, 21, 22, 23, end), checkpoint.tokenizer().endOfGeneration());
    }

    @Test
    void chatTemplatesAreFoundInEveryPlace() throws IOException {
        assertNull(template(""));
        checkpoint.set("chat_template.json", "'chat_template': 'processor'");
        assertEquals("processor", template(""));
        checkpoint.set("tokenizer_config.json", "'chat_template': 'single'");
        assertEquals("single", template(""));
        checkpoint.set(
                "tokenizer_config.json",
                "'chat_template': [{'name': 'tool_use', 'template': 'b'}, {'name': 'default', 'template': 'a'}]");
        assertEquals("a", template(""));
        assertEquals("b", template(".tool_use"));
        checkpoint.write("chat_template.jinja", "\uFEFFfrom\r\nWindows");
        assertEquals("from\nWindows", template(""));
    }

    private String template(String suffix) throws IOException {
        try (ModelFile file = checkpoint.open(null)) {
            return file.header().text("tokenizer.chat_template" + suffix);
        }
    }

    private static String decode(Tokenizer tokenizer, int[] ids) {
        return Arrays.stream(ids)
                .mapToObj(new Detokenizer(tokenizer, false)::next)
                .collect(Collectors.joining());
    }

    private void assertIds(JsonNode expected) throws IOException {
        Tokenizer tokenizer = checkpoint.tokenizer();
        assertFalse(expected.isEmpty());
        for (int i = 0; i < expected.size(); i++) {
            String text = TEXTS.get("texts").get(i).asString();
            assertArrayEquals(TinyCheckpoint.ints(expected.get(i)), tokenizer.encode(text, true, true), text);
        }
    }
}
