package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.core.draft.Proposal;

/** A story is written beside answers whose drafts always hit. A step takes 20 ms, and the given time for each token. */
@ParameterizedClass
@CsvSource({
    "1, 100, 6000, 1, LOOKUP",
    "1, 100, 1000, 1, LOOKUP",
    "1, 100, 6000, 5, LOOKUP",
    "2, 100, 6000, 1, LOOKUP",
    "2, 2000, 6000, 3, LOOKUP",
    "3, 2000, 6000, 1, LOOKUP",
    "2, 29000, 6000, 1, LOOKUP",
    "2, 29000, 500, 1, LOOKUP",
    "1, 100, 2000, 1, MODEL",
    "2, 29000, 2000, 1, MODEL",
    "1, 100, 2000, 1, BLOCK"
})
record DraftTimeBudgetSimTest(int stages, int hopMicros, int tokenMicros, int neighbours, Proposal.Source source) {
    private static final int TOKENS = 150;
    private static final double ORDINARY = 0.2;

    /** In tokens a second. */
    private record Rates(double story, double neighbour) {}

    @Test
    void theStoryKeepsItsSpeedAndDraftsStillGain() {
        Rates ordinary = run(ORDINARY, ORDINARY);
        Rates mixed = run(ORDINARY, 1);
        Rates alike = run(1, 1);
        assertTrue(mixed.story >= 0.8 * ordinary.story, mixed + " against " + ordinary);
        assertTrue(mixed.neighbour > ordinary.neighbour, mixed + " against " + ordinary);
        assertTrue(alike.story > 1.3 * ordinary.story, alike + " against " + ordinary);
    }

    private Rates run(double storyHits, double neighbourHits) {
        var world = new ServingWorld(1, stages, ServingWorld.settings(8, 4));
        world.endTokens = Set.of();
        world.hopMicros = hopMicros;
        world.fixedMicros = 20_000 / stages;
        world.tokenMicros = tokenMicros / stages;
        world.noise = 0.2;
        world.looksUp = source == Proposal.Source.LOOKUP;
        world.guessMicros = source == Proposal.Source.BLOCK ? 2000 : 0;
        if (source == Proposal.Source.MODEL) {
            world.draftModel(2000);
        }
        world.start();
        world.rightGuesses = neighbourHits;
        for (int session = 1; session <= neighbours; session++) {
            world.submit(session, world.randomPrompt(20), 40 * TOKENS, false, "user");
        }
        ServingWorld.Answer neighbour = world.answers.get(1L);
        world.runUntil(() -> neighbour.tokens.size() > TOKENS);
        world.rightGuessesOf.put(9L, storyHits);
        ServingWorld.Answer story = world.submit(9, world.randomPrompt(20), TOKENS, false, "user");
        world.runUntil(story::isOver);
        assertFalse(neighbour.isOver());
        long begun = story.times.getFirst();
        double seconds = (story.endNanos - begun) / 1e9;
        long beside = neighbour.times.stream().filter(time -> time >= begun).count();
        for (int session = 1; session <= neighbours; session++) {
            world.cancel(session);
        }
        world.check("no text changes");
        return new Rates(TOKENS / seconds, beside / seconds);
    }
}
