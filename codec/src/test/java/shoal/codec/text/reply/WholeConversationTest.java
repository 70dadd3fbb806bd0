package shoal.codec.text.reply;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.codec.SharedData;
import shoal.codec.base.MalformedException;
import shoal.codec.text.jinja.TemplateException;

/** All that a client sends is in the prompt, or the request is refused. */
class WholeConversationTest {
    private static final Map<Character, String> ROLES =
            Map.of('s', "system", 'u', "user", 'a', "assistant", 't', "tool", 'n', "narrator");

    static List<String> templates() throws IOException {
        return SharedData.json("testdata/templates/references.json")
                .get("templates")
                .valueStream()
                .map(entry -> entry.get("file").asString().replace(".jinja", ""))
                .toList();
    }

    /** Each letter of a shape is a message's role. */
    @ParameterizedTest
    @MethodSource("templates")
    void noMessageIsLostInSilence(String name) {
        Family family = Family.published(name);
        List<String> lost = new ArrayList<>();
        for (String shape : "uu suuau au sau uaau uasu uus ut uatu uattu ua nu uanu".split(" ", -1)) {
            List<?> messages = IntStream.range(0, shape.length())
                    .mapToObj(at -> Map.of("role", ROLES.get(shape.charAt(at)), "content", "Text" + at))
                    .toList();
            try {
                String prompt = family.text(family.format().prompt(messages, null, ToolChoice.AUTO, Map.of()));
                IntStream.range(0, shape.length())
                        .filter(at -> !prompt.contains("Text" + at))
                        .forEach(at -> lost.add(at + " of " + shape));
            } catch (TemplateException | MalformedException refused) {
                if (shape.equals("uu") && String.valueOf(refused.getMessage()).contains("alternate")) {
                    lost.add("a question after a failed one");
                }
            }
        }
        assertEquals(List.of(), lost);
    }

    /** Granite's template reads only the field {@code text}. */
    @ParameterizedTest
    @CsvSource({
        "ibm-granite-granite-3.3-2B-Instruct, text, true",
        "ibm-granite-granite-3.3-2B-Instruct, content, false",
        "ibm-granite-granite-4.0, content, true",
        "Qwen-Qwen3-0.6B, text, false",
        "google-gemma-2-2b-it, text, false"
    })
    void eachDocumentIsInThePromptOnce(String name, String field, boolean byTemplate) {
        Family family = Family.published(name);
        List<?> documents = List.of(Map.of("doc_id", 1, field, "HighTide"), Map.of("doc_id", 2, field, "LowTide"));
        String prompt = family.text(family.format()
                .prompt(List.of(Family.ASKED), null, ToolChoice.AUTO, Map.of(Documents.VARIABLE, documents)));
        assertEquals(3, prompt.split("HighTide|LowTide", -1).length, prompt);
        assertEquals(byTemplate, !prompt.contains("<document>"), prompt);
    }
}
