package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.Objects;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class RequestQueueTest {
    private static final int WINDOW = 128;

    private final RequestQueue<Integer> queue = new RequestQueue<>(64, 4096);
    private int numbers;

    private long offer(String user, int requests, int jobs) {
        return IntStream.range(0, requests)
                .filter(_ -> queue.offer(numbers++, user, jobs))
                .count();
    }

    private List<Integer> started() {
        return Stream.generate(queue::poll).takeWhile(Objects::nonNull).toList();
    }

    @Test
    void aCrowdGoesOnInItsOrderAndThoseWhoLeaveFreeTheirPlaces() {
        assertEquals(4160, offer("indexer", 5000, 1));
        assertEquals(IntStream.range(0, WINDOW).boxed().toList(), started());

        queue.remove(WINDOW, false);
        assertEquals(List.of(), started());
        queue.remove(7, false);
        queue.remove(7, false);
        assertEquals(List.of(WINDOW + 1), started());
        assertEquals(2, offer("indexer", 9, 1));
    }

    @Test
    void oneUsersWindowFollowsThePipelines() {
        offer("indexer", 1000, 1);
        started();
        queue.setPipelines(4);
        assertEquals(3 * 64, started().size());
        queue.remove(0, false);
        queue.setPipelines(1);
        assertEquals(List.of(), started());
    }

    @Test
    void aFullQueueLocksNoOtherUserOut() {
        offer("indexer", 5000, 1);
        started();

        assertEquals(4, offer("ann", 9, 1));
        assertEquals(List.of(5000, 5001, 5002, 5003), started());
        assertEquals(
                60,
                IntStream.range(0, 99)
                        .mapToLong(user -> offer("guest " + user, 1, 1))
                        .sum());
    }

    @Test
    void manyUsersTakeTurnsAndEachAnswerOfARequestCounts() {
        IntStream.range(0, 6).forEach(user -> offer("user " + user, 10, 64));

        assertEquals(List.of(0, 10, 20, 30, 40, 50, 1, 11), started());
        queue.remove(0, false);
        assertEquals(List.of(21), started());
    }

    @Test
    void theWaitingAreRefusedOnlyOnceAWholeWindowHasFailed() {
        offer("indexer", 1000, 1);
        for (int request = 0; request < 2 * WINDOW - 1; request++) {
            started();
            assertEquals(List.of(), queue.remove(request, request != WINDOW - 1));
        }

        assertEquals(IntStream.range(3 * WINDOW - 2, 1000).boxed().toList(), queue.remove(2 * WINDOW - 1, true));
        assertEquals(WINDOW - 2, queue.size());
    }
}
