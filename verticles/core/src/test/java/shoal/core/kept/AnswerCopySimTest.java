package shoal.core.kept;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.SeedSource;
import shoal.core.kept.SimKeepers.Keeper;

@Tag("serving-seeds")
final class AnswerCopySimTest {
    @ParameterizedTest
    @SeedSource(
            value = 2000,
            quick = 60,
            failed = {-3445581185997071894L, 6172289035280880177L, 4754059480241309001L, -1269950278848613829L})
    void afterAnyFaultsOneMachineFinishesWhatAnyHolds(long seed) {
        var world = new SimKeepers(seed);
        RandomGenerator random = world.sim.random("faults", 0);
        Keeper asked = world.join(random.nextInt(4) > 0);
        List<Keeper> standbys = Stream.generate(() -> world.join(true))
                .limit(random.nextInt(1, 5))
                .toList();
        asked.ask();
        for (int faults = random.nextInt(30); faults > 0; faults--) {
            world.sim.runFor(Duration.ofMillis(random.nextInt(random.nextBoolean() ? 300 : 9000)));
            strike(world, world.all.get(random.nextInt(world.all.size())), random);
        }
        for (Keeper each : world.all) {
            each.delayMillis = Math.min(each.delayMillis, 200);
            each.moveTo(0);
        }
        boolean isHeld = world.all.stream().anyMatch(each -> each.has(text -> text.reach() >= 0));
        boolean hasEnded = world.all.stream().anyMatch(each -> each.has(AnswerTranscript::isWhole));
        boolean mayBeLost = world.all.stream().anyMatch(each -> each.has(text -> text.reach() < 0));

        world.run(60);
        int takeovers = world.takeovers;
        world.run(20);

        assertEquals(takeovers, world.takeovers, "the writer keeps changing");
        assertTrue(world.writers().size() <= (hasEnded && !mayBeLost ? 0 : 1), () -> "too many write: " + world.all);
        world.writers().forEach(each -> each.feed(new AnswerCopyInput.Ended(SimKeepers.FINISHED)));
        world.run(45);
        // A machine may have told of the user's stop just before its crash.
        boolean isForgotten = world.wasStopped
                && world.all.stream().anyMatch(each -> each.replica != null && each.replica.isStopped());
        assertTrue(
                !isHeld
                        || mayBeLost
                        || isForgotten
                        || standbys.stream().anyMatch(each -> each.has(AnswerTranscript::isWhole)),
                "the answer is lost");
        for (Keeper each : world.all) {
            assertTrue(
                    each.replica == null
                            || each.has(AnswerTranscript::isOver) && each.replica.deadlineNanos() == Long.MAX_VALUE,
                    "a machine finds no end");
        }
    }

    private static void strike(SimKeepers world, Keeper victim, RandomGenerator random) {
        switch (random.nextInt(16)) {
            case 0 -> victim.crash();
            case 1 -> world.join(true);
            case 2, 3 -> victim.delayMillis = random.nextInt(2500);
            case 4 -> victim.tokenMillis = random.nextInt(50, 5000);
            case 5 -> victim.feed(new AnswerCopyInput.Ended(SimKeepers.CANCELLED));
            case 6 ->
                victim.feed(
                        random.nextInt(4) == 0
                                ? new AnswerCopyInput.Stop()
                                : new AnswerCopyInput.Ended(SimKeepers.FAILED));
            case 7, 8, 9, 10 -> victim.moveTo(0);
            default -> victim.moveTo(random.nextInt(1, 3));
        }
    }
}
