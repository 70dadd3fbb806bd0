package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WarmUpBudgetTest {
    @ParameterizedTest(name = "{0}")
    @CsvSource({
        "switched off, 145, 0, 10, 0",
        "a tiny model, 6, 8, 1, 0",
        "the time ends it, 145, 8, 10, 800",
        "enough tokens end it, 145, 8, 2, 1024",
        "slow tokens end it, 40000, 8, 400, 4"
    })
    void endsAfterSoManyTokens(String story, long megabytes, int seconds, long tokenMillis, int expected) {
        long now = -77;
        var budget = new WarmUpBudget(megabytes * 1_000_000, Duration.ofSeconds(seconds), now);
        int tokens = 0;
        for (; !budget.isSpent(now); tokens++) {
            now += tokenMillis * 1_000_000;
            budget.count();
        }
        assertEquals(expected, tokens, story);
    }
}
