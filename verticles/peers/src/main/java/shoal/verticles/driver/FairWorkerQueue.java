package shoal.verticles.driver;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Supplier;

/**
 * Lets users take turns at workers that serve in the order of arrival. Only a few jobs of each user are passed on at a time, so nobody
 * waits behind the rest. One event loop.
 */
public final class FairWorkerQueue {
    private static final class Line {
        final ArrayDeque<Promise<Void>> waiting = new ArrayDeque<>();
        int running;
        boolean isMoving;
    }

    private final int each;
    private final Map<String, Line> lines = new HashMap<>();

    /** @param each so many jobs of one user are passed on at a time */
    public FairWorkerQueue(int each) {
        this.each = each;
    }

    public <T> Future<T> run(String user, Supplier<Future<T>> job) {
        Line line = lines.computeIfAbsent(user, _ -> new Line());
        Promise<Void> turn = Promise.promise();
        Future<T> done = turn.future().compose(_ -> job.get()).andThen(_ -> {
            line.running--;
            move(user, line);
        });
        line.waiting.add(turn);
        move(user, line);
        return done;
    }

    /** Jobs that end at once must not deepen the stack. */
    private void move(String user, Line line) {
        if (line.isMoving) {
            return;
        }
        line.isMoving = true;
        while (line.running < each && !line.waiting.isEmpty()) {
            line.running++;
            line.waiting.remove().complete();
        }
        line.isMoving = false;
        if (line.running == 0) {
            lines.remove(user);
        }
    }
}
