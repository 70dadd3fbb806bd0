package shoal.bench.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A turn of 24 tokens counts only if the helper computed its part of each. */
class GroupStatusTest {
    private static final GroupStatus BEFORE = new GroupStatus("a", "", 100, 40, 0.03, 91);

    @ParameterizedTest(name = "{0}")
    @CsvSource({
        "all were helped and a proof too, a, 125, 65, 0",
        "a proof hides no token, a, 125, 64, 1",
        "the group never saw the turn, a, 100, 40, 24",
        "another node leads now, b, 124, 64, 24"
    })
    void countsTheTokensWithoutTheHelper(String story, String leader, long ofLeader, long ofHelper, long expected) {
        assertEquals(
                expected, new GroupStatus(leader, "", ofLeader, ofHelper, 0.03, 91).unhelpedSince(BEFORE, 24), story);
    }
}
