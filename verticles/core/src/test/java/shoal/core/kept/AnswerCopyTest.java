package shoal.core.kept;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.core.kept.SimKeepers.Keeper;

final class AnswerCopyTest {
    private final SimKeepers world = new SimKeepers(1);
    private final Keeper desk = world.join(true);
    private final Keeper laptop = world.join(true);

    private void letBothWrite() {
        desk.ask();
        world.run(2);
        laptop.moveTo(1);
        world.run(30);
        assertEquals(List.of(desk, laptop), world.writers());
    }

    @Test
    void onlyOneOfTwoCopiesTakesOver() {
        world.join(true);
        desk.ask();
        world.run(2);
        desk.crash();
        world.run(6);
        assertEquals(1, world.writers().size());
        world.run(60);
        assertEquals(1, world.takeovers);
    }

    @Test
    void aRivalHasTheCancelledAnswerOnceItStopsWriting() {
        letBothWrite();
        desk.feed(new AnswerCopyInput.Ended(SimKeepers.CANCELLED));
        laptop.millisPerByte = 100;
        laptop.moveTo(0);
        world.sim.runUntil(() -> world.writers().isEmpty(), Duration.ofSeconds(5));
        desk.crash();
        world.run(60);
        assertTrue(laptop.has(text -> SimKeepers.CANCELLED.equals(text.end())));
    }

    @Test
    void theWriterThatHasComeFurtherWins() {
        letBothWrite();
        laptop.moveTo(0);
        world.run(5);
        assertEquals(List.of(desk), world.writers());
    }

    @Test
    void aQuestionThatArrivesAfterItsRefusalIsNotAnswered() {
        laptop.delayMillis = 2500;
        desk.ask();
        world.run(1);
        laptop.delayMillis = 5;
        desk.feed(new AnswerCopyInput.Ended(SimKeepers.FAILED));
        world.run(60);

        assertEquals(0, world.takeovers);
        assertTrue(laptop.has(text -> SimKeepers.FAILED.equals(text.end())));
    }

    @Test
    void aStopReachesARival() {
        letBothWrite();
        desk.feed(new AnswerCopyInput.Stop());
        laptop.moveTo(0);
        world.run(5);
        assertTrue(laptop.has(text -> text.isOver() && text.content().isEmpty()));
    }

    @Test
    void aFirstCopyMayTakeMinutesAfterTheEnd() {
        laptop.millisPerByte = 1000;
        desk.ask();
        world.run(2);
        desk.feed(new AnswerCopyInput.Ended(SimKeepers.FINISHED));
        world.run(60);
        assertNull(laptop.replica);
        world.run(120);
        assertTrue(laptop.has(AnswerTranscript::isWhole));
    }
}
