package shoal.codec.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Arrays;
import java.util.Collections;
import java.util.Set;
import org.junit.jupiter.api.Test;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Sampling;

class PrefixRestoresTest extends ScriptedNodes {

    @Test
    void promptsThatBeginAlikeShareARestoreAndOneUserHasTwoAtATime() {
        place(0);
        assertEquals("1 Queued; 1 Accepted; restore at least 256", submit(1, 1000, 1));
        assertEquals("11 Queued; 11 Accepted", submit(11, 1000, 1));
        assertTrue(submit(2, 1000, 1).contains("restore"));
        assertFalse(submit(3, 1000, 1).contains("restore"));
        assertEquals(
                "4 Queued; 4 Accepted; restore at least 256",
                feed(new EngineInput.Submit(Request.generation(
                        4,
                        "person:ann",
                        Request.Audience.STREAM,
                        Set.of(),
                        Collections.nCopies(1000, 11),
                        1,
                        Sampling.GREEDY))));
        assertEquals("", feed(new EngineInput.Restored(NUMBER, 101, 992)));
        assertEquals(2 * 992, engine.load().scheduler().reusedPositions());
    }

    @Test
    void aRestoreIsAwaitedNoLongerThanReadingWouldTake() {
        place(0);
        tokenMicros = 30_000;
        submit(1, 300, 1);
        assertEquals(10, secondsLeft());
        assertEquals("1 Started; read 0-64; read 64-128", after(10));
        backUntil("Finished");
        submit(2, 1000, 1);
        assertEquals(30, secondsLeft(), 0.01);
        feed(new EngineInput.Abort(2, ErrorCode.CANCELLED, "its client has gone"));
        assertEquals(Long.MAX_VALUE, engine.deadlineNanos());
        assertFalse(submit(11, 288 + 256, 1).contains("restore"));
    }

    @Test
    void aLongPromptIsKeptEveryTwentySecondsAndComesFromTheDisksAfterAMove() {
        place(0, 1);
        feed(new EngineInput.Spares(Arrays.asList(contact(id(2)), null)));
        tokenMicros = 10_000;
        submit(1, 9000, 1);
        restored(0);
        assertTrue(engine.readsLongPrompt());
        backUntil("keep as cpu at [c, a]");
        assertEquals(2128, engine.prompts().getFirst().read(), 128);
        backUntil("keep");
        assertEquals(4256, engine.prompts().getFirst().read(), 256);
        assertEquals(
                "release [1]; release [1]; release [1]; close a; close b; 1 Resumed; restore at least 256", place(2));
        assertEquals(
                "read 4000-4032",
                feed(new EngineInput.Restored(
                        NUMBER, last(EngineEffect.RestorePrefix.class).prefix().session(), 4000, true)));
        assertEquals(
                "1 PromptRead(4000, []); keep as by batch: any at [null]; 1 Token; 1 Finished LENGTH inexact",
                backUntil("Finished"));
    }

    @Test
    void whatMayRestOnFalseResultsIsNeitherRestoredNorKept() {
        place(0);
        submit(1, 300, 1);
        assertEquals("PurgePrefixes()", feed(new EngineInput.PurgePrefixes()));
        assertEquals("release [101]; 1 Started; read 0-64; read 64-128", restored(288));
        assertFalse(engine.readsLongPrompt());
        assertEquals("1 Token; 1 Finished LENGTH", backUntil("Finished"));
        assertEquals("release [1]; PurgePrefixes()", feed(new EngineInput.Damaged("a bit")));
        submit(2, 30, 1);
        back();
        assertEquals("release [2]", feed(new EngineInput.DropCache()));
    }

    @Test
    void aRequestThatIsTooLongIsRefusedBeforeItIsAcceptedAndNotAfter() {
        pages = 20;
        place(0);
        assertTrue(submit(1, 320, 1).startsWith("1 Queued; 1 Failed(CONTEXT"));
        submit(2, 319, 1);
        pages = 10;
        place(1);
        restored(0);
        restored(0); // Once more, on the new stage.

        assertEquals(1, engine.outgrown());
    }

    @Test
    void aRestoreThatAMoveOvertakesIsRepeatedOnTheNewStages() {
        place(0);
        submit(1, 400, 1);
        move(0, 1);
        restored(384);
        assertTrue(join().contains("restore"));
        place(2);
        assertTrue(restored(0).contains("restore"), "the old stages were closed under it");
        restored(384);
        assertTrue(backUntil("Finished").contains("PromptRead(384"));
    }
}
