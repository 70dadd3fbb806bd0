package shoal.verticles.order;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class RequestListTest {
    private static RequestList of(int count, String who, long seconds, boolean running) {
        var row = new RequestList.Row("id", who, "m", "desk", seconds, running, "", "", 0, List.of());
        return new RequestList(Collections.nCopies(count, row), List.of(), count);
    }

    @Test
    void runningRequestsComeFirstAndThenTheOldest() {
        RequestList all = RequestList.union(List.of(of(1, "c", 5, false), of(1, "b", 9, false), of(1, "a", 1, true)));
        assertEquals(
                List.of("a", "b", "c"),
                all.within(3).requests().stream().map(RequestList.Row::who).toList());
    }

    @Test
    void theSumsOfSeveralMachinesAddUp() {
        RequestList shown = RequestList.union(List.of(
                        of(3000, "Ben", 7, false).within(64),
                                of(1000, "Ben", 9, false).within(64),
                        of(1, "Ann", 2, false), of(20, "Ben", 3, true)))
                .within(10);
        assertEquals(8, shown.requests().size());
        assertEquals(
                List.of(new RequestList.Sum("Ben", "m", 12, 4000, 9), new RequestList.Sum("Ann", "m", 0, 1, 2)),
                shown.more());
        assertEquals(0, shown.omitted());
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 64, 65, 4000})
    void aMessageIsBoundedHoweverManyClientsAsk(int clients) {
        RequestList sent = RequestList.union(IntStream.range(0, clients)
                        .mapToObj(i -> of(1, "client " + i, i, i % 2 == 0))
                        .toList())
                .within(RequestList.MAX_LINES);
        assertTrue(sent.requests().size() + sent.more().size() <= RequestList.MAX_LINES);
        assertEquals(Math.max(0, clients - RequestList.MAX_LINES), sent.omitted());
        assertEquals(sent, OrderCodec.readReply(new MemberOrder.Requests(), OrderCodec.frame(sent)));
    }
}
