package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static shoal.core.scheduling.Sequences.sequence;

import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import shoal.codec.wire.Sampling;

final class FairWaitingQueueTest {
    private final FairWaitingQueue queue = new FairWaitingQueue();

    private List<Sequence> add(String users) {
        List<Sequence> added = users.chars()
                .mapToObj(user -> sequence(Character.toString(user)))
                .toList();
        added.forEach(queue::add);
        return added;
    }

    private String begin(int count) {
        var users = new StringBuilder();
        for (int i = 0; i < count; i++) {
            Sequence next = Objects.requireNonNull(queue.peek());
            queue.begin(next);
            users.append(next.request.user());
        }
        return users.toString();
    }

    @Test
    void usersTakeTurns() {
        add("aaaabbc");
        assertEquals("abcabaa", begin(7));
        assertEquals(0, queue.size());
        assertNull(queue.peek());
    }

    @Test
    void aUserWithFewerRunningGoesFirstUntilBothHaveAsMany() {
        List<Sequence> first = add("aaa");
        begin(3);
        add("abbbb");
        queue.ended(first.getFirst());
        assertEquals("bbabb", begin(5));
    }

    @Test
    void amongEqualsWhoHasWaitedLongestGoesFirst() {
        List<Sequence> all = add("aab");
        begin(1);
        queue.ended(all.getFirst());
        assertEquals("ba", begin(2));
    }

    @Test
    void preemptedSequencesGoFirstAndResumedOnesNext() {
        Sequence preempted = add("a").getFirst();
        begin(1);
        add("b");
        queue.add(sequence("c", List.of(1, 2), 1, Sampling.GREEDY, false));
        queue.putBack(preempted);
        assertEquals(3, queue.size());
        assertEquals("acb", begin(3));
        queue.ended(preempted);
        add("da");
        assertEquals("da", begin(2), "a has none running, and no credit either");
    }

    @Test
    void whatIsRemovedTwiceCountsOnce() {
        List<Sequence> all = add("aa");
        queue.remove(all.getFirst());
        queue.remove(all.getFirst());
        assertEquals(1, queue.size());
        assertSame(all.getLast(), queue.peek());
    }
}
