package shoal.verticles.driver;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

final class FairWorkerQueueTest {
    @Test
    void nobodyWaitsBehindAnothersBacklogAndAFailureEndsATurn() {
        var turns = new FairWorkerQueue(1);
        var begun = new ArrayList<String>();
        Promise<Void> slow = Promise.promise();
        turns.run("a", slow::future);
        List<Future<Boolean>> backlog = IntStream.range(0, 50_000)
                .mapToObj(i -> turns.run("a", () -> Future.succeededFuture(begun.add("a" + i))))
                .toList();
        turns.run("b", () -> Future.succeededFuture(begun.add("b")));
        assertEquals(List.of("b"), begun);
        slow.fail("it broke");
        assertEquals(List.of("b", "a0", "a1"), begun.subList(0, 3));
        assertTrue(backlog.getLast().succeeded());
    }
}
