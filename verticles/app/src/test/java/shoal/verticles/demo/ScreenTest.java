package shoal.verticles.demo;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.verticles.cli.common.TerminalSize;

/** The bars are erased by their number, so one that wraps or scrolls away would stay on the screen. */
class ScreenTest {
    private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    private final Screen screen =
            new Screen(new PrintStream(bytes, true, StandardCharsets.UTF_8), true, new TerminalSize(24, 80));

    private List<String> lastDrawn() {
        String all = bytes.toString(StandardCharsets.UTF_8);
        return all.substring(Math.max(0, all.lastIndexOf("\u001b[J")))
                .replaceAll("\u001b\\[[?\\d]*\\w", "")
                .lines()
                .toList();
    }

    @Test
    void barsFitASmallTerminal() {
        for (int node = 0; node < 30; node++) {
            screen.bar("node-" + node + " shard-0.gguf", 1, 2, "rendezvous 1,524 KiB, peers 256 KiB");
        }
        List<String> bars = lastDrawn();
        assertEquals(23, bars.size());
        assertTrue(bars.stream().allMatch(bar -> bar.length() <= 80 && bar.endsWith("256 KiB")), bars::toString);
    }

    @Test
    void aLongStepBreaksBetweenWordsBesideItsHead() {
        screen.step("19/19  coordinator  ", "the swarm is ready: a canary token passed through every stage");
        assertEquals(" ".repeat(20) + "stage", lastDrawn().getLast());
    }

    @Test
    void aStoryAndItsSummaryBreakBetweenWords() {
        screen.text("a".repeat(78) + " time\n");
        screen.line("b".repeat(78) + " tokens");
        assertEquals(List.of("a".repeat(78) + " ", "time", "b".repeat(78), "tokens"), lastDrawn());
    }
}
