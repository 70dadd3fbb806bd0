package shoal.verticles.demo;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.verticles.demo.TogetherSummary.Round;

/** The summary claims only what the rounds show. */
final class TogetherSummaryTest {
    private static Round round(int machines, double rate) {
        return new Round(machines, List.of(7, 8), "ab", rate, true, 0, List.of());
    }

    @Test
    void ratesStandBesideThatOfOneMachine() {
        assertEquals(
                List.of(
                        "  1 machine   ████████████░░░░░░░░░░░░   50.0 tokens/s",
                        "  2 machines  ████████████████████████  100.0 tokens/s  2.00 ×",
                        "  4 machines  ██████░░░░░░░░░░░░░░░░░░   25.0 tokens/s  0.50 ×",
                        "",
                        "The three answers are the same, token for token.",
                        "4 machines take turns on this computer's 2 cores, so they cannot gain here."),
                new TogetherSummary(List.of(round(1, 50), round(2, 100), round(4, 25)), 1, 2).lines());
    }

    @Test
    void coresAreNotBlamedWhereEachMachineHasItsOwn() {
        var absent = new Round(4, List.of(7, 8), "ab", 40, true, 1, List.of());
        List<String> lines = new TogetherSummary(List.of(round(1, 50), round(2, 45), absent), 2, 8).lines();
        assertEquals(
                List.of(
                        "1 of the 4 machines sat out some tokens, and the first took over their rows.",
                        "A second machine gains more with a larger model, and on an idle computer."),
                lines.subList(5, lines.size()));
    }

    @Test
    void anyOtherTokenIsADifference() {
        for (Round other : List.of(
                new Round(4, List.of(7, 9), "ab", 1, true, 0, List.of()),
                new Round(4, List.of(7, 8), "ab", 1, false, 0, List.of()))) {
            var summary = new TogetherSummary(List.of(round(1, 1), round(2, 1), other), 1, 4);
            assertFalse(summary.identical());
            assertTrue(summary.lines().get(4).contains("the answers differ"), summary.lines()::toString);
        }
    }
}
