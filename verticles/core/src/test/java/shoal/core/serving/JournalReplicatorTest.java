package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.StopReason;
import shoal.core.failover.Journal;

/** How long a standby that has taken over keeps the answers in its journal. */
final class JournalReplicatorTest {
    private static final long MINUTE = Duration.ofMinutes(1).toNanos();

    private final Journal journal = new Journal();
    private final List<Object> told = new ArrayList<>();
    private long now;

    private JournalReplicator replicator() {
        return new JournalReplicator(
                journal, () -> now, told::add, (_, event) -> told.add(event), _ -> told.add("given up"));
    }

    private static JournalFrame.JournalBegun begun() {
        return new JournalFrame.JournalBegun(
                "answer", "", "", List.of(1), 4, Sampling.GREEDY, List.of(), false, "NONE", "{}");
    }

    private static RequestState row(long id) {
        return new RequestState(
                Request.generation(id, "", Request.Audience.STREAM, Set.of(), List.of(1), 4, Sampling.GREEDY),
                Set.of(),
                new PlainSurroundings().pipeline(Epoch.FIRST, IntStream.of(1)));
    }

    private boolean isKeptAt(JournalReplicator replicator, long nanos) {
        now = nanos;
        replicator.tick();
        return journal.has("answer");
    }

    @Test
    void anInheritedAnswerWaitsAMinuteForItsClientFromWhenThatCanAsk() {
        journal.write(begun());
        JournalReplicator replicator = replicator();
        assertEquals(MINUTE, replicator.deadlineNanos());
        assertTrue(isKeptAt(replicator, MINUTE - 1));
        replicator.keepAll();
        assertTrue(isKeptAt(replicator, 2 * MINUTE - 2));
        assertFalse(isKeptAt(replicator, 2 * MINUTE - 1));
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void onlyTheLatestRunOfAnAnswerDecidesOnItsEnd(boolean mayBeResumed) {
        JournalReplicator replicator = replicator();
        RequestState earlier = row(1);
        RequestState later = row(2);
        replicator.begin(earlier, begun());
        replicator.begin(later, begun());
        replicator.ended(earlier, false);
        assertTrue(isKeptAt(replicator, 5 * MINUTE));
        replicator.ended(later, mayBeResumed);
        assertEquals(mayBeResumed, isKeptAt(replicator, 6 * MINUTE - 1));
        assertFalse(isKeptAt(replicator, 6 * MINUTE));
    }

    @Test
    void anAnswerWaitsForItsStandbyAndEndsIfThatIsLostBeforeItKnowsOfOtherKernels() {
        JournalReplicator replicator = replicator();
        RequestState row = row(1);
        NodeId standby = PlainSurroundings.id(0);
        var token = new RequestEvent.Token(0, new ChosenToken(5, 0, List.of(), SamplingState.START), Provenance.NONE);
        replicator.came(standby, 1);
        replicator.placed(row.through, Provenance.of("cpu"));
        replicator.begin(row, begun());
        replicator.tell(row, token);
        assertFalse(told.contains(token));
        replicator.heard(standby, journal.written());
        assertEquals(token, told.getLast());
        replicator.placed(row.through, Provenance.of("gpu"));
        replicator.left(standby);
        assertEquals("given up", told.getLast());
        assertFalse(journal.has("answer"));
    }

    @Test
    void aSlowStandbyHoldsUpAnEndForOneSecondAndAnotherAnswerNotAtAll() {
        JournalReplicator replicator = replicator();
        RequestState row = row(1);
        var end = new RequestEvent.Finished(StopReason.EOS, row.through, Provenance.NONE, 0, null);
        replicator.came(PlainSurroundings.id(0), 1);
        replicator.begin(row, begun());
        replicator.tell(row, end);
        assertEquals("Replicate(a, JournalEnded(answer, true, EOS))", Brief.of(told.getLast()));
        told.clear();
        replicator.tell(row(2), end);
        assertEquals(end, told.removeLast());
        assertTrue(isKeptAt(replicator, MINUTE / 60));
        assertEquals(end, told.removeLast());
        assertEquals("""
Note(true, coordinator a, which stands by, is too slow; going on without it)
DropFollower(a)""", Brief.lines(told));
        replicator.close();
        assertFalse(journal.has("answer"));
    }
}
