package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Arithmetic;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Sampling;

/** The engine's KV cache, with a driver that carries out its effects about prefixes. */
class ExternalKvCacheTest extends ScriptedNodes {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            cpu                       | cpu             | false
            by batch: any             | cpu             | false
            by batch: any, int8 cache | cpu, int8 cache | false
            cpu                       | by batch: any   | true
            by batch: any, int8 cache | cpu             | true
            by batch: any             | cpu, short RoPE | true
            by batch: any             |                 | true
            """)
    void copiesGoOnOnlyIfTheirNameFitsTheNewPages(String begun, @Nullable String now, boolean areOutdated) {
        assertEquals(
                areOutdated,
                ExternalKvCache.outdatesCopies(Arithmetic.parse(begun), now == null ? null : Arithmetic.parse(now)));
    }

    @Test
    void promptsThatBeginAlikeShareARestoreUnlessTheyAreAnotherPersons() {
        place(0);
        assertEquals("1 Queued; 1 Accepted; restore at least 256", submit(1, 1000, 1));
        assertEquals("11 Queued; 11 Accepted", submit(11, 1000, 1));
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
        assertEquals(2 * 63 + 1, engine.scheduler().pagesUsed(), "their pages are reserved");
        feed(mover(NUMBER).restored(1, 992, false));
        assertEquals(2 * 992, engine.load().scheduler().reusedPositions());
    }

    @Test
    void aRestoreIsAwaitedNoLongerThanTwiceWhatReadingWouldTake() {
        place(0);
        tokenMicros = 30_000;
        submit(1, 300, 1);
        assertEquals(2 * 288 * 0.05, secondsLeft(), 0.01);
        assertEquals("1 Started; read 0-64; read 64-128", after(29));
        backUntil("Finished");
        submit(2, 1000, 1);
        assertEquals(60, secondsLeft(), 1);
        feed(new EngineInput.Abort(2, ErrorCode.CANCELLED, "its client has gone"));
        assertEquals(Long.MAX_VALUE, engine.deadlineNanos());
        assertFalse(submit(11, 288 + 256, 1).contains("restore"));
    }

    @Test
    void aLongPromptIsKeptAsItIsPrefilledAndComesFromTheDisksAfterAMove() {
        place(0, 1);
        feed(new EngineInput.Spares(Arrays.asList(contact(id(2)), null)));
        tokenMicros = 10_000;
        submit(1, 9000, 1);
        restored(0);
        assertTrue(engine.prefillsLongPrompt());
        backUntil("keep as cpu at [c, a]");
        assertEquals(400, engine.prompts().getFirst().read(), 128);
        feed(new EngineInput.Spares(List.of()));
        backUntil("keep as cpu at [b, a]");
        assertEquals(2500, engine.prompts().getFirst().read(), 256);
        assertEquals("close a; close b; 1 Resumed; release [1]; restore at least 256", place(2));
        assertEquals(
                "read 4000-4256",
                feed(mover(NUMBER).restored(last(KvMover.Restore.class).prefix().session(), 4000, true)));
        assertEquals(
                "1 PromptPrefilled(4000, []); keep as by batch: any at [null]; 1 Token; 1 Finished LENGTH inexact",
                backUntil("Finished"));
    }

    @Test
    void whatMayRestOnFalseResultsIsNeitherRestoredNorKept() {
        place(0);
        submit(1, 300, 1);
        assertEquals("PurgePrefixes(); 1 Started; read 0-64; read 64-128", feed(new EngineInput.PurgePrefixes()));
        assertEquals("", restored(288));
        assertFalse(engine.prefillsLongPrompt());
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
        assertTrue(place(2).contains("restore"));
        assertEquals("", restored(0), "the old stages were closed under it");
        restored(384);
        assertTrue(backUntil("Finished").contains("PromptPrefilled(384"));
    }

    @Test
    void whatIsRestoredForACancelledRequestIsReleased() {
        place(0);
        submit(1, 400, 1);
        feed(new EngineInput.Abort(1, ErrorCode.CANCELLED, "its client has gone"));
        assertEquals("release [1]", restored(384));
    }

    @Test
    void aRestoreTakesThePlaceOfItsCachedBeginningWhereBothDoNotFit() {
        pages = 70;
        place(0);
        submit(1, 600, 1);
        restored(0);
        backUntil("Finished");
        submit(11, 1000, 1);
        assertEquals("release [1]; 11 Started; read 992-1000", restored(992));
        assertEquals(63, engine.scheduler().pagesUsed());
    }

    @Test
    void aLeaderWithStatesTakesASnapshotWhereItsFollowerForks() {
        snapshotPages = 1;
        place(0);
        submit(1, 2000, 1);
        restored(0);
        submit(11, 700, 1);
        assertTrue(backUntil("11 Token").contains("11 PromptPrefilled(688"));
    }

    @Test
    void aClearedScopeLosesItsCacheAndOthersKeepTheirs() {
        place(0);
        submit(1, 100, 1);
        backUntil("Finished");
        engine.forget("person:ann"::equals);
        assertEquals("", after(0));
        submit(2, 300, 1);
        restored(0);
        engine.forget(String::isEmpty);
        assertEquals("release [1]", after(0));
        assertEquals("release [2]; 2 Token; 2 Finished LENGTH", backUntil("Finished"));
    }

    @Test
    void aShortPromptDoesNotWaitForALongRestore() {
        place(0);
        submit(1, 9000, 1);
        assertTrue(submit(11, 100, 1).contains("11 Started"));
    }
}
