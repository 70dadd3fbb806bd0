package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.SeedSource;
import shoal.testkit.sim.Simulation;

/** A draft model guesses ahead through stages that are far apart. The model's output is a hash of all inputs, so a stale guess shows. */
@Tag("serving-seeds")
class PipelinedSpeculationSimTest {
    private static final int TOKENS = 400;

    /** Three hops of 29 to 58 ms are a round trip of about 130 ms. */
    private static final int HOP_MICROS = 29_000;

    private static ServingWorld far(long seed) {
        var world = new ServingWorld(seed, 2, ServingWorld.settings(8, 4));
        world.endTokens = Set.of();
        world.hopMicros = HOP_MICROS;
        return world;
    }

    private static double tokensPerSecond(ServingWorld world) {
        world.start();
        ServingWorld.Answer answer = world.submit(1, world.randomPrompt(20), TOKENS, true, "user");
        world.runUntil(world::allOver);
        world.check("far apart");
        assertEquals(0, world.refusals());
        return TOKENS * 1e9 / answer.endNanos;
    }

    private static double withoutGuesses(ServingWorld world) {
        world.drafts = false;
        return tokensPerSecond(world);
    }

    @ParameterizedTest
    @SeedSource(value = 1500, quick = 80)
    void everyAnswerIsWhatItWouldHaveBeen(long seed) {
        var dice = Simulation.of(seed).random("shape", 0);
        int stages = 1 + dice.nextInt(4);
        var world = new ServingWorld(seed, stages, ServingWorld.settings(1 + dice.nextInt(5), dice.nextInt(2) * 4));
        if (seed % 6 != 0) { // Otherwise guesses come from a lookup.
            world.draftModel(1 + dice.nextInt(4000));
        }
        world.looksUp = seed % 3 == 0;
        world.guessMicros = seed % 5 == 0 ? 200 : 0;
        world.hasStrangers = dice.nextBoolean();
        world.rightGuesses = 0.6 + dice.nextDouble(0.4);
        world.hopMicros = 100 + dice.nextInt(seed % 4 == 0 ? 500 : 20_000);
        world.fixedMicros = 100 + dice.nextInt(8000);
        boolean orderly = dice.nextBoolean();
        world.doubled = orderly ? 0 : 0.03;
        world.reordered = orderly ? 0 : 0.03;
        world.logBytes = dice.nextInt(4) == 0 ? 600 : 1 << 20;
        world.copies = dice.nextInt(2);
        world.snapshotPages = dice.nextInt(2);
        world.pages = dice.nextBoolean() ? 30 + dice.nextInt(30) : 1000;
        world.endTokens = dice.nextBoolean() ? Set.of() : world.endTokens;
        world.start();
        int requests = 1 + dice.nextInt(4);
        List<Integer> common = world.randomPrompt(40);
        for (int i = 1; i <= requests; i++) {
            int session = i;
            var prompt = new ArrayList<>(common.subList(0, dice.nextInt(40)));
            prompt.addAll(world.randomPrompt(1 + dice.nextInt(dice.nextBoolean() ? 10 : 240)));
            int tokens = 20 + dice.nextInt(100);
            boolean looksBack = dice.nextBoolean();
            world.simulation.after(
                    Duration.ofMillis(dice.nextInt(2000)),
                    () -> world.submit(session, prompt, tokens, looksBack, "user"));
            if (dice.nextInt(6) == 0) {
                world.simulation.after(Duration.ofMillis(2001 + dice.nextInt(1000)), () -> world.enough(session));
            }
        }
        for (int kills = dice.nextInt(4); kills > 0; kills--) {
            int victim = dice.nextInt(stages);
            world.simulation.after(Duration.ofMillis(dice.nextInt(3000)), () -> world.kill(Set.of(victim)));
        }
        world.runUntil(() -> world.answers.size() == requests && world.allOver());
        world.check("seed " + seed);
        world.answers.values().forEach(answer -> assertTrue(answer.end.matches("LENGTH|EOS|STOP"), answer.end));
        assertTrue(!orderly || world.refusals() == 0, "the scheduler counted on a snapshot that a stage lacked");
        assertTrue(!world.hasStrangers || world.shownDrafts == 0, "a stranger was shown a guess");
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 20})
    void severalGuessesAreOnTheirWayAndARoundTripBringsThreeTokens(int snapshotPages) {
        ServingWorld world = far(1);
        world.snapshotPages = snapshotPages;
        world.rightGuesses = 0.8;
        world.draftModel(2000);
        double gain = tokensPerSecond(world) / withoutGuesses(far(1));
        assertTrue(gain >= 3, "tokens a round trip: " + gain);
        assertTrue(world.mostAhead >= 3, "on their way: " + world.mostAhead);
    }

    /** One slice of guesses at a time gains about 1.5 here, since the draft model is slow. */
    @Test
    void runningAheadBeatsWaitingForEachResult() {
        ServingWorld world = far(2);
        world.rightGuesses = 0.9;
        world.draftModel(8000);
        double gain = tokensPerSecond(world) / withoutGuesses(far(2));
        assertTrue(gain > 1.5 * 1.2, "gain " + gain);
    }

    /** The stages are those of a large model on a processor, where each wrong guess takes real time. */
    @ParameterizedTest
    @CsvSource({"0, 0.9", "0.8, 1.8"})
    void slowStagesAreNotClogged(double right, double leastGain) {
        var worlds = List.of(far(3), far(3));
        for (ServingWorld world : worlds) {
            world.fixedMicros = 50_000;
            world.tokenMicros = 10_000;
            world.rightGuesses = right;
        }
        worlds.getFirst().draftModel(5000);
        double gain = tokensPerSecond(worlds.getFirst()) / withoutGuesses(worlds.getLast());
        assertTrue(gain >= leastGain, "gain " + gain);
    }

    @Test
    void aPromptIsNotHeldUpByGuessesThatAreAllRight() {
        ServingWorld world = far(4);
        world.rightGuesses = 1;
        world.draftModel(2000);
        world.start();
        ServingWorld.Answer running = world.submit(1, world.randomPrompt(20), 2000, false, "user");
        world.runUntil(() -> running.tokens.size() > 100);
        world.runUntil(world.submit(2, world.randomPrompt(100), 1, false, "other")::isOver);
        assertFalse(running.isOver());
    }

    /** A model of about 50 ms a token in a local network, with sources that are good, useless, too slow, or too dear to verify. */
    @ParameterizedTest
    @CsvSource({
        "1, 1, 0.7, 4000, 5000, 1.5",
        "1, 1, 0, 4000, 5000, 0.97",
        "1, 1, 0.9, 80000, 5000, 0.96",
        "1, 1, 0.5, 4000, 200000, 0.97",
        "1, 1, 0.97, 0, 5000, 4.5",
        "1, 1, 0, 0, 5000, 0.99",
        "1, 2, 0.7, 4000, 5000, 1.3",
        "1, 8, 0.97, 0, 5000, 1.35",
        "1, 8, 0.2, 0, 5000, 0.98",
        "2, 1, 0.7, 4000, 5000, 1.65",
        "2, 1, 0, 4000, 5000, 0.97",
        "2, 1, 0.97, 0, 5000, 5.5",
        "2, 2, 0.3, 4000, 5000, 0.98"
    })
    @Tag("deep")
    void draftsGainWhereTheyCanAndNeverLose(
            int stages, int answers, double right, int modelMicros, int tokenMicros, double leastGain) {
        double[] nanos = new double[2];
        for (int drafts = 0; drafts < 2; drafts++) {
            var world = new ServingWorld(5, stages, ServingWorld.settings(8, 4));
            world.endTokens = Set.of();
            world.drafts = drafts == 1;
            world.fixedMicros = 45_000 / stages;
            world.tokenMicros = tokenMicros / stages;
            world.noise = 0.3;
            world.rightGuesses = right;
            world.looksUp = modelMicros == 0;
            if (modelMicros > 0) {
                world.draftModel(modelMicros);
            }
            world.start();
            for (int i = 1; i <= answers; i++) {
                world.submit(i, world.randomPrompt(20), 1000, false, "user");
            }
            world.runUntil(world::allOver);
            nanos[drafts] = world.simulation.nowNanos();
            world.check("near");
        }

        assertTrue(nanos[0] / nanos[1] >= leastGain, "gain " + nanos[0] / nanos[1]);
    }

    /** Three fast stages take 30 ms a token together. A 70B model's activation takes 13 ms at 20 Mbit/s, and 2.6 ms at 100. */
    @ParameterizedTest
    @CsvSource({
        "13000, 1, 0.5, 0.97",
        "13000, 3, 0.5, 0.97",
        "13000, 1, 0.97, 2",
        "13000, 2, 0.3, 0.97",
        "13000, 6, 0.5, 0.97",
        "2600, 1, 0.7, 1.3"
    })
    void draftsDoNotClogASlowLink(int activationMicros, int answers, double right, double leastGain) {
        double[] nanos = new double[2];
        for (int drafts = 0; drafts < 2; drafts++) {
            var world = new ServingWorld(7, 3, ServingWorld.settings(8, 4));
            world.endTokens = Set.of();
            world.drafts = drafts == 1;
            world.looksUp = true;
            world.rightGuesses = right;
            world.fixedMicros = 10_000;
            world.activationMicros = activationMicros;
            world.start();
            for (int i = 1; i <= answers; i++) {
                world.submit(i, world.randomPrompt(20), 400, false, "user");
            }
            world.runUntil(world::allOver);
            nanos[drafts] = world.simulation.nowNanos();
            world.check("slow link");
        }
        assertTrue(nanos[0] / nanos[1] >= leastGain, "gain " + nanos[0] / nanos[1]);
    }

    @Test
    void guessingBeginsAtOnceWhenAFarNodeTakesOver() {
        ServingWorld world = far(6);
        world.hopMicros = 100;
        world.draftModel(2000);
        world.start();
        ServingWorld.Answer answer = world.submit(1, world.randomPrompt(20), TOKENS, false, "user");
        world.runUntil(() -> answer.tokens.size() >= 70);
        world.hopMicros = HOP_MICROS;
        world.kill(Set.of(1));
        world.runUntil(() -> answer.tokens.size() >= 85);
        assertTrue(world.scheduler.draftedTokens() > 0);
    }
}
