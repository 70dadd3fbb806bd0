package shoal.codec.text.reply;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.engine.Publishers;

/** The templates of the newest families pass the checks of the others. They come with llama.cpp's converter. */
@Tag("deep")
@Tag("publishers")
class NewerTemplatesTest {
    @ParameterizedTest
    @ValueSource(strings = {"thinkingmachines-Inkling-2-Small", "LFM3"})
    void callsAndThoughtsComeBack(String name) throws IOException {
        Family family = Family.of(name, Publishers.template(name));
        var trip = new RoundTripTest();
        trip.renderedCallsComeBack(family);
        trip.anAnswerComesBackWithoutItsMarkers(family);
        trip.whateverTheGrammarAllowsIsAValidCall(family);
        trip.anAgentsHistoryReachesTheModel(family);
        assertTrue(family.format().thinks());
        var budget = new ThinkingBudgetTest();
        budget.theThoughtEndsAtItsBudgetAndTheAnswerFollows(family);
        budget.soItIsUnderASchemaAndBeforeARequiredCall(family);
    }

    @Test
    void inklingThinksWithNoEffortWhenAskedNotTo() throws IOException {
        Family family = Family.of("Inkling", Publishers.template("thinkingmachines-Inkling-2-Small"));
        String prompt = family.text(family.format()
                .prompt(
                        List.of(Family.ASKED),
                        null,
                        ToolChoice.AUTO,
                        Map.of("enable_thinking", false, "reasoning_effort", "low")));
        assertTrue(prompt.contains("effort level: 0<"), prompt);
    }
}
