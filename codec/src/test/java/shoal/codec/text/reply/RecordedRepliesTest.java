package shoal.codec.text.reply;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.codec.text.reply.Family.json;
import static shoal.codec.text.reply.Family.tool;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.databind.json.JsonMapper;

/** What SmolLM3-3B wrote in {@code ./shoal test --smollm3} is parsed the same in pieces of any length. */
class RecordedRepliesTest {
    private static final List<?> TOOLS =
            List.of(tool("get_weather", json("{'type':'object','properties':{'city':{'type':'string'}}}"), false));

    record Recorded(boolean thinks, String written, String thought, String text, List<Reply.Call> calls) {}

    static Recorded[] recorded() {
        return JsonMapper.shared()
                .readValue(RecordedRepliesTest.class.getResourceAsStream("/replies/smollm3.json"), Recorded[].class);
    }

    @ParameterizedTest
    @MethodSource("recorded")
    void thoughtsTextAndCallsComeApart(Recorded reply) {
        Family family = Family.published("HuggingFaceTB-SmolLM3-3B");
        List<Integer> prompt = family.format()
                .prompt(List.of(Family.ASKED), TOOLS, ToolChoice.AUTO, Map.of("enable_thinking", reply.thinks()));
        var expected = new Reply(reply.thought(), reply.text(), reply.calls());
        for (int length : new int[] {1, 2, 3, 7, reply.written().length()}) {
            assertEquals(expected, family.parse(prompt, TOOLS, reply.written(), () -> length));
        }
        assertEquals(expected, family.decode(prompt, TOOLS, family.generated(reply.written())));
    }
}
