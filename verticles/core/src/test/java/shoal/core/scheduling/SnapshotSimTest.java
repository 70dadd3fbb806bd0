package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.SeedSource;

/** Models with a recurrent state, over stages that refuse every position without a snapshot. */
@Tag("serving-seeds")
class SnapshotSimTest {
    private static final int END_OF_MESSAGE = 1000;

    private static ServingWorld world(long seed, int stages, int kept) {
        var world = new ServingWorld(seed, stages, ServingWorld.settings(8, kept));
        world.snapshotPages = 20;
        world.endTokens = Set.of(END_OF_MESSAGE);
        return world;
    }

    private static ServingWorld.Answer ask(ServingWorld world, List<Integer> prompt, int tokens) {
        ServingWorld.Answer answer = world.submit(world.answers.size() + 1, prompt, tokens, false, "user");
        world.runUntil(answer::isOver);
        return answer;
    }

    private static List<Integer> joined(List<Integer> first, List<Integer> second) {
        return Stream.concat(first.stream(), second.stream()).toList();
    }

    private static void check(ServingWorld world) {
        world.runUntil(world::allOver);
        world.check("snapshots");
        world.answers.values().forEach(answer -> assertEquals("LENGTH", answer.end));
        assertEquals(0, world.refusals(), "the scheduler counted on a snapshot that a stage lacked");
    }

    /** A refusal would be repaired from the token ids, so equal tokens alone would not show a wrong plan. */
    @ParameterizedTest
    @SeedSource(value = 500, quick = 25)
    void stagesHaveEverySnapshotThatIsAskedFor(long seed) {
        ServingWorld world = world(seed, 1 + Math.floorMod(seed, 4), 4);
        RandomGenerator dice = world.random;
        world.pages = dice.nextBoolean() ? 115 + dice.nextInt(300) : 10_000;
        world.hopMicros = 1 + dice.nextInt(4000);
        world.looksUp = seed % 3 > 0;
        world.guessMicros = 100 * dice.nextInt(2);
        world.copies = dice.nextInt(2);
        world.frameTokens = 128;
        world.start();
        List<Integer> common = world.randomPrompt(600);
        for (int i = 1; i <= 6; i++) {
            int session = i;
            List<Integer> prompt =
                    joined(common.subList(0, 200 * dice.nextInt(4)), world.randomPrompt(1 + dice.nextInt(80)));
            world.simulation.after(
                    Duration.ofMillis(dice.nextInt(1200)),
                    () -> world.submit(session, prompt, 60, session == 2, "user", session % 3 == 0));
        }
        Set<Integer> victims = world.all();
        victims.removeIf(_ -> dice.nextBoolean());
        world.simulation.after(Duration.ofMillis(dice.nextInt(1200)), () -> world.kill(victims));
        world.runUntil(() -> world.answers.size() == 6);
        check(world);
    }

    @ParameterizedTest
    @ValueSource(ints = {200, 10_000})
    void theNextTurnReusesThePromptThoughItsThoughtsAreDropped(int pages) {
        ServingWorld world = world(1, 3, 16);
        world.pages = pages;
        world.start();
        List<Integer> history = world.randomPrompt(1000);
        int known = 0;
        for (int turn = 0; turn < 20; turn++) {
            int cached = ask(world, joined(history, world.randomPrompt(4)), 50).cached;
            assertTrue(cached > known - 24, cached + " of " + known);
            known = history.size();
            history = joined(history, world.randomPrompt(47));
        }
        check(world);
    }

    @Test
    void aRepeatedAnswerIsReusedToo() {
        ServingWorld world = world(2, 2, 16);
        world.start();
        List<Integer> prompt = world.randomPrompt(100);
        assertEquals(192, ask(world, joined(prompt, ask(world, prompt, 100).tokens), 1).cached);
        check(world);
    }

    @Test
    void aSystemPromptIsReusedFromTheSecondRequestOnAlsoByAStageThatTookOver() {
        ServingWorld world = world(3, 3, 16);
        world.start();
        List<Integer> system = joined(world.randomPrompt(700), List.of(END_OF_MESSAGE));
        ServingWorld.Answer first = world.submit(1, joined(system, world.randomPrompt(2000)), 60, false, "user");
        world.runUntil(() -> first.tokens.size() > 5);
        world.kill(Set.of(1));
        world.runUntil(first::isOver);
        assertEquals(688, ask(world, joined(system, world.randomPrompt(30)), 1).cached);
        check(world);
    }

    @Test
    void anUnmarkedPrefixIsMostlyReusedAtOnceAndWhollyOnceItWasSeenTwice() {
        ServingWorld world = world(4, 2, 16);
        world.start();
        List<Integer> document = world.randomPrompt(3000);
        for (int expected : new int[] {0, 2880, 2992}) {
            assertEquals(expected, ask(world, joined(document, world.randomPrompt(300)), 1).cached);
        }
        check(world);
    }

    /** The checkpoint is at 1024. With the shorter prompt it is the recovery point too. */
    @ParameterizedTest
    @CsvSource({"1020, 0, 0", "1020, 1, 2", "1100, 2, 2", "1100, 0, 3"})
    void aLossCostsOnlyWhatFollowsTheCopiedCheckpoint(int promptSize, int firstVictim, int lastVictim) {
        ServingWorld world = world(5, 4, 0);
        world.copies = 1;
        world.start();
        ServingWorld.Answer answer = world.submit(1, world.randomPrompt(promptSize), 30, false, "user");
        world.runUntil(() -> answer.tokens.size() == 10);
        world.kill(Set.copyOf(
                IntStream.rangeClosed(firstVictim, lastVictim).boxed().toList()));
        check(world);
        assertEquals(1024, world.scheduler.takenUpPositions());
        assertTrue(world.prefillTokens < promptSize + 130, "tokens sent: " + world.prefillTokens);
    }

    @Test
    void snapshotsCountInAdmission() {
        ServingWorld world = world(6, 2, 0);
        world.pages = 200;
        world.start();
        for (int i = 1; i <= 8; i++) {
            world.submit(i, world.randomPrompt(300), 100, false, "user");
        }
        check(world);
        int states = world.lastStage().mostStates;
        assertTrue(states >= 6 && states * world.snapshotPages < world.pages, "states: " + states);
        assertEquals("LENGTH", ask(world, world.randomPrompt(2000), 240).end);
        assertTrue(ask(world, world.randomPrompt(2000), 241).end.startsWith("CONTEXT"));
    }

    /** Guesses are good and cheap, wrong, dear to make, or dear to verify. */
    @ParameterizedTest
    @CsvSource({"0.85, 200, 100, 0.6", "0, 200, 100, 1.02", "0.85, 4000, 100, 1.05", "0.5, 200, 5000, 1.03"})
    void theDraftBlockIsUsedOnlyWhereItSavesTime(double right, int guessMicros, int tokenMicros, double mostRatio) {
        double[] nanos = new double[2];
        for (int block = 0; block < 2; block++) {
            ServingWorld world = world(7, 2, 0);
            world.rightGuesses = right;
            world.guessMicros = block * guessMicros;
            world.tokenMicros = tokenMicros;
            world.noise = 0.2;
            world.start();
            nanos[block] = ask(world, world.randomPrompt(20), 1000).endNanos;
            check(world);
        }
        assertTrue(nanos[1] < mostRatio * nanos[0], "ratio " + nanos[1] / nanos[0]);
    }
}
