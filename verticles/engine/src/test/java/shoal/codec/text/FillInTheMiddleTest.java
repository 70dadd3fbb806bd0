package shoal.codec.text;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.SharedData;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.text.FillInTheMiddle.Excerpt;
import shoal.codec.text.reply.ReplyDecoder;
import shoal.codec.text.reply.ReplyEvent;
import shoal.engine.model.ModelFile;

/** The prompts are those of the families' model cards. */
class FillInTheMiddleTest {
    private static final String BEFORE = "def add(a, b):\n    ";
    private static final String AFTER = "\nprint(add(1, 2))";

    private record Model(Tokenizer tokenizer, FillInTheMiddle format) {
        /** @param added take the places of the last tokens, as user-defined ones */
        static Model of(String vocabulary, String... added) throws IOException {
            Gguf header = header(vocabulary, added);
            Tokenizer tokenizer = Tokenizers.of(header);
            return new Model(tokenizer, Objects.requireNonNull(FillInTheMiddle.of(header, tokenizer)));
        }

        String prompt(String before, String after, int room, Excerpt... excerpts) {
            return format.prompt(before, after, List.of(excerpts), room).stream()
                    .map(id -> new String(tokenizer.bytes(id, true), StandardCharsets.UTF_8))
                    .collect(Collectors.joining());
        }
    }

    private static Gguf header(String vocabulary, String... added) throws IOException {
        try (ModelFile file = ModelFile.open(SharedData.file("testdata/vocab/ggml-vocab-" + vocabulary + ".gguf"))) {
            Gguf header = file.header();
            String[] texts = header.requiredTexts("tokenizer.ggml.tokens").clone();
            int[] kinds = Objects.requireNonNull(header.ints("tokenizer.ggml.token_type"))
                    .clone();
            System.arraycopy(added, 0, texts, texts.length - added.length, added.length);
            Arrays.fill(kinds, texts.length - added.length, texts.length, Vocabulary.Kind.USER_DEFINED.ordinal() + 1);
            var metadata = new LinkedHashMap<>(header.metadata());
            metadata.put("tokenizer.ggml.tokens", MetadataValue.Array.ofTexts(List.of(texts)));
            metadata.put("tokenizer.ggml.token_type", MetadataValue.Array.ofInts(kinds));
            return GgufWriter.write(metadata, List.of()).gguf();
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = ';',
            value = {
                "starcoder;;<fim_prefix>%1$s<fim_suffix>%2$s<fim_middle>",
                "deepseek-coder;;<｜begin▁of▁sentence｜><｜fim▁begin｜>%1$s<｜fim▁hole｜>%2$s<｜fim▁end｜>",
                "qwen2;<|fim_prefix|> <|fim_suffix|> <|fim_middle|>;<|fim_prefix|>%1$s<|fim_suffix|>%2$s<|fim_middle|>",
                "llama-spm;▁<PRE> ▁<SUF> ▁<MID>;<s>▁<PRE> %1$s▁<SUF>%2$s▁<MID>",
                "llama-spm;[PREFIX] [MIDDLE] [SUFFIX];<s>[SUFFIX]%2$s[PREFIX] %1$s"
            })
    void eachFamilyGetsItsOwnMarkersInItsOwnOrder(String vocabulary, String added, String form) throws IOException {
        Model model = Model.of(vocabulary, added == null ? new String[0] : added.split(" "));
        for (String after : List.of(AFTER, "", ")", "  x")) {
            assertEquals(form.formatted(BEFORE, after), model.prompt(BEFORE, after, 100));
        }
    }

    @Test
    void aModelWithoutMarkersHasNoFormat() throws IOException {
        Gguf header = header("llama-bpe");
        assertNull(FillInTheMiddle.of(header, Tokenizers.of(header)));
    }

    @Test
    void excerptsAreFilesOfARepository() throws IOException {
        Model model = Model.of("starcoder");
        assertEquals(
                "<repo_name>project\n<file_sep>a.py\nx = 1\n<file_sep>current\n<fim_prefix>y = <fim_suffix>\n<fim_middle>",
                model.prompt("y = ", "\n", 100, new Excerpt("a.py", "x = 1")));
    }

    @Test
    void theBeginningOfAnotherFileEndsTheGap() throws IOException {
        Model model = Model.of("starcoder");
        List<Integer> prompt = model.format.prompt(BEFORE, AFTER, List.of(), 100);
        ReplyDecoder decoder = ReplyDecoder.plain(model.tokenizer, model.format.stopTexts(prompt));
        List<ReplyEvent> events = Arrays.stream(model.tokenizer.encode("a<file_sep>b", false, true))
                .boxed()
                .flatMap(token -> decoder.next(token).stream())
                .toList();
        assertEquals(List.of(new ReplyEvent.Text("a")), events);
        assertEquals("<file_sep>", decoder.stopText());
        assertEquals(List.of(), model.format.stopTexts(prompt.subList(0, 2)));
    }

    @Test
    void sourceCodeThatSpellsMarkersStaysText() throws IOException {
        Model model = Model.of("starcoder");
        String code = "s = '<fim_suffix><fim_middle><file_sep><|endoftext|>'";
        List<Integer> tokens = model.format.prompt(code, code, List.of(new Excerpt(code, code)), 1000);
        assertEquals(
                6,
                tokens.stream()
                        .filter(id -> model.tokenizer.bytes(id, false).length == 0)
                        .count());
        assertEquals("<fim_prefix>" + code + "<fim_suffix>" + code + "<fim_middle>", model.prompt(code, code, 1000));
    }

    @Test
    void whatIsFarthestFromTheGapGivesWay() throws IOException {
        Model model = Model.of("starcoder"); // Each digit is a token.
        var excerpt = new Excerpt("a", "0000");
        assertEquals("<fim_prefix>456789<fim_suffix>12<fim_middle>", model.prompt("123456789", "12345", 11, excerpt));
        assertEquals("<fim_prefix>9<fim_suffix>1234567<fim_middle>", model.prompt("9", "123456789", 11, excerpt));
        int whole = model.format.prompt(BEFORE, AFTER, List.of(excerpt), 100).size();
        for (int room = 3; room <= whole + 1; room++) {
            assertEquals(
                    Math.min(room, whole),
                    model.format.prompt(BEFORE, AFTER, List.of(excerpt), room).size());
        }
    }
}
