package shoal.verticles.hub;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.ModelPreset;
import tools.jackson.databind.node.ObjectNode;

final class ModelfileCodecTest {
    private final List<String> notes = new ArrayList<>();

    @ParameterizedTest
    @ValueSource(strings = {"\n", "\r\n", "\r"})
    void readsWhatPeopleWrite(String end) {
        String text = String.join(
                end,
                "# a comment",
                "  from\t./my model.gguf ",
                "FROM ./mmproj.gguf",
                "",
                "PARAMETER temperature .5",
                "PARAMETER use_mmap false",
                "parameter stop \"<|end|> \"",
                "PARAMETER stop User:",
                "SYSTEM \"\"\"",
                "# Say \"hi\"",
                "FROM here.\"\"\" ",
                "LICENSE \"one",
                "two\"",
                "MESSAGE user Is 1 # 2?");
        assertEquals(
                "{'from':'./my model.gguf','parameters':{'temperature':0.5,'use_mmap':'false','stop':['<|end|> ','User:']},"
                        + "'system':'\\n# Say \\'hi\\'\\nFROM here.','messages':[{'role':'user','content':'Is 1 # 2?'}]}",
                ModelfileCodec.read(text, notes::add).toString().replace('"', '\''));
        assertEquals(1, notes.size());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '~', textBlock = """
            SYSTEM x ~ it names no model
            FROM a|SYSTEM one|two ~ line 3: two is no instruction
            FROM a||SYTEM one ~ Did you mean SYSTEM?
            FROM a|SYSTEM "one|two ~ line 2: the text that begins with " has no end
            FROM a|PARAMETER top_k ~ line 2: PARAMETER needs
            FROM a|ADAPTER a|ADAPTER b ~ line 3: a model takes one ADAPTER
            """)
    void namesTheLineThatIsWrong(String text, String said) {
        String message = String.valueOf(assertThrows(
                        MalformedException.class, () -> ModelfileCodec.read(text.replace('|', '\n'), notes::add))
                .getMessage());
        assertTrue(message.contains(said), message);
    }

    @ParameterizedTest
    @ValueSource(strings = {"plain", " a\nb\n", "\"quoted\"", "say \"a\"\nFROM b", "\"\"\"doc\"\"\" \\n"})
    void readsWhatItWrites(String value) {
        var preset = new ModelPreset(
                List.of(),
                value,
                List.of(new ModelPreset.Message("user", value)),
                Map.of("top_k", 40.0),
                List.of(value),
                value);
        ObjectNode body = ModelfileCodec.read(ModelfileCodec.write("a:latest", preset), notes::add);
        for (String place : List.of("/system", "/template", "/messages/0/content", "/parameters/stop/0")) {
            assertEquals(value, body.at(place).asString(), place);
        }
        assertEquals("40", body.at("/parameters/top_k").toString());
    }

    @Test
    void aTextThatWouldEndEarlyIsLeftToFrom() {
        var preset = new ModelPreset(List.of(), "a\"\"\"\nTEMPLATE b", List.of(), Map.of(), List.of(), "");
        assertFalse(ModelfileCodec.write("a", preset).contains("TEMPLATE"));
    }
}
