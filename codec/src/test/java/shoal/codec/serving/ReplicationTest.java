package shoal.codec.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Epoch;
import shoal.codec.pipeline.Journal;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Sampling;

/** How long a standby that has taken over keeps the answers in its journal. */
final class ReplicationTest {
    private static final long MINUTE = Duration.ofMinutes(1).toNanos();

    private final Journal journal = new Journal();
    private long now;

    private Replication replication() {
        return new Replication(journal, () -> now, _ -> {}, (_, _) -> {}, _ -> {});
    }

    private static Frame.JournalBegun begun() {
        return new Frame.JournalBegun("answer", "", "", List.of(1), 4, Sampling.GREEDY, List.of(), false);
    }

    private static RequestState row(long id) {
        return new RequestState(
                Request.generation(id, "", Request.Audience.STREAM, Set.of(), List.of(1), 4, Sampling.GREEDY),
                Set.of(),
                new PlainSurroundings().pipeline(Epoch.FIRST, IntStream.of(1)));
    }

    private boolean isKeptAt(Replication replication, long nanos) {
        now = nanos;
        replication.tick();
        return journal.has("answer");
    }

    @Test
    void anInheritedAnswerWaitsAMinuteForItsClientFromWhenThatCanAsk() {
        journal.write(begun());
        Replication replication = replication();
        assertEquals(MINUTE, replication.deadlineNanos());
        assertTrue(isKeptAt(replication, MINUTE - 1));
        replication.keepAll();
        assertTrue(isKeptAt(replication, 2 * MINUTE - 2));
        assertFalse(isKeptAt(replication, 2 * MINUTE - 1));
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void onlyTheLatestRunOfAnAnswerDecidesOnItsEnd(boolean mayBeResumed) {
        Replication replication = replication();
        RequestState earlier = row(1);
        RequestState later = row(2);
        replication.begin(earlier, begun());
        replication.begin(later, begun());
        replication.ended(earlier, false);
        assertTrue(isKeptAt(replication, 5 * MINUTE));
        replication.ended(later, mayBeResumed);
        assertEquals(mayBeResumed, isKeptAt(replication, 6 * MINUTE - 1));
        assertFalse(isKeptAt(replication, 6 * MINUTE));
    }
}
