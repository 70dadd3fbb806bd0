package shoal.verticles.cli.machine;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.RequestList;

final class RequestTextTest {
    @ParameterizedTest
    @ValueSource(ints = {1, 3, 64})
    void aCrowdWithLongNamesFitsTheScreen(int people) {
        List<RequestList.Row> rows = IntStream.range(0, 4000)
                .mapToObj(i -> new RequestList.Row(
                        "k7m2xq",
                        i % people + " Annabelle from the second floor",
                        "hf.co/HuggingFaceTB/SmolLM2-135M-Instruct",
                        "desk",
                        i,
                        i < 30,
                        i < 30 ? "reading a prompt, 55 %" : "queued",
                        "reading\u001b[2J" + " on and on".repeat(9),
                        0,
                        List.of("the desk upstairs", "laptop", "attic")))
                .toList();
        String text = RequestText.list(
                OrderCodec.json(new RequestList(rows, List.of(), rows.size()).within(RequestList.MAX_LINES)),
                new TerminalSize(18, 80));
        assertTrue(text.lines().count() <= 18 && text.lines().allMatch(line -> line.length() <= 80), text);
        assertTrue(text.lines().toList().get(1).matches("k7m2xq .*reading a prompt, 55 %"), text);
        assertTrue(text.contains(" waiting"), text);
        assertFalse(text.contains("\u001b"));
    }
}
