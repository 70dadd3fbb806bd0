package shoal.verticles.cli.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class SuggestionOfModelTest {
    @ParameterizedTest
    @CsvSource({
        "granit, Did you mean granite350?",
        "garnite, Did you mean granite350?",
        "granite35, Did you mean granite350?",
        "SMOL, Did you mean hf.co/a/SmolLM2-135M or smollm2:360m?",
        "mistral, ''"
    })
    void aTypoLeadsToTheSwarmsOwnModels(String typed, String expected) {
        List<String> names = List.of("granite350", "smollm2:360m", "hf.co/a/SmolLM2-135M");
        assertEquals(expected, ModelApiClient.suggestion(typed, names).strip());
    }
}
