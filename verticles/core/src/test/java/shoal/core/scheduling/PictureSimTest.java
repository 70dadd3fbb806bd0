package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.Hash256;
import shoal.codec.base.PictureSpan;
import shoal.codec.base.SeedSource;

/** Prompts with pictures whose tokens see each other. The world fails on a slice that ends inside one. */
@Tag("serving-seeds")
class PictureSimTest {
    private static PictureSpan picture(int first, int tokens, int content) {
        return new PictureSpan(first, tokens, Hash256.sha256(new byte[] {(byte) content}), true);
    }

    @ParameterizedTest
    @SeedSource(value = 500, quick = 30)
    void noBatchEndsInsideAPictureWhateverIsLost(long seed) {
        var world = new ServingWorld(seed, 1 + Math.floorMod(seed, 4), ServingWorld.settings(8, 4));
        RandomGenerator dice = world.random;
        world.endTokens = Set.of();
        world.snapshotPages = 20 * dice.nextInt(2);
        world.copies = dice.nextInt(3) / 2.0;
        world.pictures = List.of(picture(1 + dice.nextInt(40), 70, 1), picture(120 + dice.nextInt(10), 1120, 2));
        world.start();
        List<Integer> prompt = world.randomPrompt(1300);
        for (int i = 1; i <= 3; i++) {
            int session = i;
            world.simulation.after(
                    Duration.ofMillis(dice.nextInt(800)),
                    () -> world.submit(session, prompt.subList(0, 1250 + dice.nextInt(20)), 30, false, "user"));
            Set<Integer> victims = world.all();
            victims.removeIf(_ -> dice.nextBoolean());
            world.simulation.after(Duration.ofMillis(dice.nextInt(1500)), () -> world.kill(victims));
        }
        world.runUntil(() -> world.answers.size() == 3 && world.allOver());
        world.check("pictures");
        world.answers.values().forEach(answer -> assertEquals("LENGTH", answer.end));
    }

    @Test
    void equalTokensAreSharedOnlyUpToAPictureThatDiffers() {
        var world = new ServingWorld(1, 2, ServingWorld.settings(8, 8));
        world.start();
        List<Integer> prompt = world.randomPrompt(300);
        var cached = new ArrayList<Integer>();
        for (List<PictureSpan> pictures : List.of(
                List.of(picture(32, 70, 1), picture(160, 70, 2)),
                List.of(picture(32, 70, 1), picture(160, 70, 2)),
                List.of(picture(32, 70, 1), picture(160, 70, 3)),
                List.<PictureSpan>of())) {
            world.pictures = pictures;
            ServingWorld.Answer answer = world.submit(cached.size() + 1, prompt, 1, false, "user");
            world.runUntil(answer::isOver);
            cached.add(answer.cached);
        }
        assertEquals(List.of(0, 288, 160, 32), cached);
    }
}
