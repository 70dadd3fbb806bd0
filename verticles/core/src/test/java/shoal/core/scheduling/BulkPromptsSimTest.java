package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class BulkPromptsSimTest {
    /** A step takes 20 ms, and 1 ms for each token. */
    private static long nanos(int stages, int users) {
        var world = new ServingWorld(1, stages, ServingWorld.settings(32, 4));
        world.endTokens = Set.of();
        world.rightGuesses = 0;
        world.fixedMicros = 20_000;
        world.tokenMicros = 1_000;
        world.start();
        List<ServingWorld.Answer> all = IntStream.rangeClosed(1, 64)
                .mapToObj(
                        session -> world.submit(session, world.randomPrompt(60), 16, false, "user " + session % users))
                .toList();
        world.runUntil(() -> all.stream().allMatch(ServingWorld.Answer::isOver));
        world.check("no text changes");
        return all.stream().mapToLong(answer -> answer.endNanos).max().orElseThrow();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 3})
    void oneUsersCrowdIsDoneSoonerThanAnswersThatSpareEachOther(int stages) {
        long bulk = nanos(stages, 1);
        long sparing = nanos(stages, 64);

        assertTrue(1.2 * bulk < sparing, bulk + " against " + sparing);
    }
}
