package shoal.codec.base;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.wire.ModelPreset;
import shoal.core.lifecycle.ModelCard;
import shoal.core.models.ModelFacts;

class ModelNameTest {
    private record Model(String name, List<String> otherNames) implements ModelName.Named {}

    private static final List<Model> MODELS = List.of(
            new Model("hf.co/who/Small-GGUF:Q4_K_M", List.of("Small.Q4_K_M.gguf", "tales.gguf")),
            new Model("hf.co/who/Small-GGUF:Q8_0", List.of("small-1a2b3c4d.gguf")),
            new Model("tales.gguf", List.of("tales-0f0f0f0f.gguf")),
            new Model("tutor", List.of()),
            new Model("tutor#2", List.of()),
            new Model("kids/night", List.of()),
            new Model("tales-f16.gguf", List.of()));

    private static String places(List<Model> found) {
        return String.join(
                " ", found.stream().map(model -> "" + MODELS.indexOf(model)).toList());
    }

    @ParameterizedTest
    @CsvSource({
        // typed, for removing, for running, for a client's request
        "tutor#2, 4, 4, 4",
        "tutor#3, '', '', ''",
        "kids/night#2, '', '', ''",
        "TUTOR:latest, 3, 3, 3",
        "tales.gguf, 2, 2, 2",
        "tales-0f0f0f0f.gguf:latest, 2, 2, 2",
        "tales, '', 2, 2",
        "/models/tales-f16.gguf, '', '', 6",
        "hf.co/who/Small-GGUF?token=secret:Q8_0, 1, 1, 1",
        "small:q8_0, '', '', 1",
        "hf.co/who/Small-GGUF, '', '', 0 1",
        "hf.co/other/Small-GGUF:Q8_0, '', '', ''",
        "small:f16, '', '', ''",
        "/, '', '', ''"
    })
    void aNameMeansOneModelOrNone(String typed, String exactly, String asFile, String loosely) {
        var name = new ModelName(typed);

        assertEquals(exactly, places(name.among(MODELS).stream().toList()));
        assertEquals(asFile, places(name.amongFiles(MODELS).stream().toList()));
        assertEquals(loosely, places(name.candidates(MODELS)));
    }

    @Test
    void everyModelIsFoundAsOllamaListsIt() {
        MODELS.forEach(model -> assertEquals(
                model,
                new ModelName(ModelName.tagged(model.name())).among(MODELS).orElseThrow()));
        assertEquals("tutor:latest", ModelName.tagged("tutor"));
    }

    @ParameterizedTest
    @CsvSource({
        "https://me:secret@example.org/get?key=1, https://example.org/get",
        "localhost:8000/who/x?key=1, localhost:8000/who/x",
        "<hf.co/who/x#readme>, hf.co/who/x",
        "why?.gguf, why?.gguf"
    })
    void onlyAnAddressHasSecrets(String typed, String shown) {
        assertEquals(shown, new ModelName(typed).toString());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        id=1&v=2                                | v=2&id=1#top                          | true
        id=1&download=true                      | id=1                                  | true
        X-Amz-Signature=a&X-Amz-Date=1          | X-Amz-Signature=b&X-Amz-Date=2        | true
        sv=1&se=2&sp=r&sig=a                    | sv=1&se=3&sp=r&sig=b                  | true
        versionId=1&X-Amz-Signature=a           | versionId=2&X-Amz-Signature=a         | false
        id=a                                    | id=A                                  | false
        token=secret1                           | token=secret2                         | false
        st=1                                    | st=2                                  | false
        """)
    void anAddressMeansAPulledModelUnlessItsQueryChoosesAnotherFile(String pulled, String typed, boolean isSame) {
        String address = "https://files.example/download";
        String qualified = new ModelName(address + "?" + pulled).qualified();
        assertTrue(qualified.matches(address + "~\\p{XDigit}{8}"), qualified);
        var model =
                new ModelCard("a.gguf", true, true, ModelFacts.UNKNOWN, ModelPreset.named(List.of(address, qualified)));
        assertEquals(
                isSame,
                !new ModelName(address + "?" + typed).candidates(List.of(model)).isEmpty());
        assertTrue(new ModelName(address).among(List.of(model)).isPresent());

        var earlier = new ModelCard("a.gguf", true, true, ModelFacts.UNKNOWN, ModelPreset.named(List.of(address)));
        assertTrue(
                new ModelName(address + "?" + typed).among(List.of(earlier)).isPresent(),
                "a stored name keeps its meaning");
    }
}
