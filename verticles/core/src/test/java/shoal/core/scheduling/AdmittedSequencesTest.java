package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.scheduling.ScriptedStages.request;

import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class AdmittedSequencesTest {
    private final AdmittedSequences admitted = new AdmittedSequences(5, 2);
    private final KvPagePool pool = admitted.pool;

    /** Prompts of one kind begin alike. */
    private Sequence ask(int kind, int pages, String user) {
        var sequence = new Sequence(request(kind, 16 * pages - 1, 1, user));
        admitted.queue.add(sequence);
        admitted.admit();
        return sequence;
    }

    private Sequence computed(Sequence sequence, int positions) {
        sequence.computed = positions;
        admitted.computed(sequence);
        return sequence;
    }

    private void keep(int kind, int pages) {
        Sequence sequence = computed(ask(kind, pages, ""), 16 * pages - 1);
        sequence.whole = true;
        admitted.end(sequence);
    }

    private List<Sequence> crowd(int pages) {
        return IntStream.rangeClosed(1, 5)
                .mapToObj(kind -> ask(kind, pages, "agent"))
                .toList();
    }

    @Test
    void cachedPromptsGoOnlyWhenTheirPagesOrTheirPlacesAreNeeded() {
        pool.setCapacity(10, List.of());
        keep(1, 3);
        keep(2, 3);
        assertEquals(2, admitted.kept());
        keep(3, 3);
        assertEquals(List.of(1L), admitted.takeReleased());
        assertEquals(32, ask(3, 6, "").cached);
        assertEquals(List.of(), admitted.takeReleased());
        assertEquals(0, pool.free());
    }

    @Test
    void aFollowUpTakesThePlaceOfItsParentWhereBothDoNotFit() {
        pool.setCapacity(6, List.of());
        keep(1, 4);
        Sequence child = ask(1, 6, "");
        assertEquals(48, child.cached);
        assertEquals(6, pool.used());
        assertEquals(List.of(), admitted.takeReleased(), "the stages have yet to fork it");
        admitted.recompute(child);
        assertEquals(List.of(1L), admitted.takeReleased());
        assertTrue(child.active);
    }

    @Test
    void aCancelledPromptKeepsOnlyThePagesThatItHasFilled() {
        pool.setCapacity(10, List.of());
        Sequence sequence = computed(ask(1, 8, ""), 32);
        sequence.whole = true;
        admitted.end(sequence);
        assertEquals(2, pool.used());
    }

    @Test
    void aDroppedCacheIsNotForkedFromEvenWhileItsPagesAreHeld() {
        pool.setCapacity(20, List.of());
        keep(1, 3);
        keep(2, 3);
        Sequence child = ask(1, 4, "");
        Sequence ending = computed(ask(3, 3, ""), 32);
        ending.inFlight = 1;
        ending.whole = true;
        admitted.end(ending);
        admitted.dropKept(_ -> true);
        admitted.computed(ending);
        assertEquals(List.of(2L), admitted.takeReleased());
        assertEquals(0, ask(1, 4, "").cached);
        assertEquals(0, ask(3, 4, "").cached);
        admitted.interrupt();
        assertEquals(0, child.computed);
        assertEquals(12, pool.used());
    }

    @Test
    void theYoungestOfManyRequestsMakesWayOnceItsStepIsBack() {
        pool.setCapacity(100, List.of());
        List<Sequence> many = crowd(2);
        computed(many.getLast(), 16).inFlight = 1;
        Sequence question = ask(9, 2, "ann");
        assertSame(question, admitted.awaitsRoom());
        new FairSharePreemption(admitted).review(0);
        assertTrue(many.getFirst().yields);
        admitted.end(many.getFirst());
        assertSame(question, admitted.awaitsRoom());
        many.getLast().inFlight = 0;
        admitted.settle(many.getLast());
        admitted.admit();
        assertTrue(question.active);
        assertEquals(0, many.getLast().computed);
    }

    @ParameterizedTest
    @CsvSource({"8, true, 2", "9, false, 5"})
    void nobodyMakesWayForWhatWouldNotFitAnyway(int pages, boolean runs, int running) {
        pool.setCapacity(12, List.of());
        ask(8, 4, "ben");
        crowd(2);
        assertEquals(runs, ask(9, pages, "ann").active);
        assertEquals(running, admitted.active().size());
    }

    @Test
    void pagesThatAreSharedNeedNoRoom() {
        pool.setCapacity(12, List.of());
        computed(ask(9, 4, "ben"), 48);
        crowd(2);
        assertTrue(ask(9, 11, "ann").active);
    }

    @Test
    void aPageIsTakenFromTheUserWithManyRequestsButNotForEver() {
        pool.setCapacity(8, List.of());
        Sequence first = crowd(6).getFirst();
        Sequence question = ask(9, 2, "ann");
        question.add(5);
        question.add(5);
        assertTrue(admitted.grow(question));
        assertEquals(List.of(question), admitted.active());
        admitted.end(question);
        int overtaken = 1;
        for (Sequence next = ask(9, 3, "ann"); next.active; next = ask(9, 3, "ann")) {
            admitted.end(next);
            assertTrue(++overtaken < 9);
        }
        assertEquals(4, overtaken);
        assertTrue(first.active);
    }
}
