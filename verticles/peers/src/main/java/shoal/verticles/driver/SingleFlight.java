package shoal.verticles.driver;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;

/**
 * Coalesces calls, so that one is in flight at a time. All who ask meanwhile share the next one, so nobody gets an answer from
 * before they asked. One event loop.
 */
public final class SingleFlight<T> {
    private final Supplier<Future<T>> question;
    private List<Promise<T>> next = new ArrayList<>();
    private boolean isAsking;

    public SingleFlight(Supplier<Future<T>> question) {
        this.question = question;
    }

    public Future<T> ask() {
        Promise<T> answer = Promise.promise();
        next.add(answer);
        askForAll();
        return answer.future();
    }

    public boolean isIdle() {
        return !isAsking;
    }

    private void askForAll() {
        if (isAsking || next.isEmpty()) {
            return;
        }
        List<Promise<T>> askers = next;
        next = new ArrayList<>();
        isAsking = true;
        question.get().onComplete(result -> {
            // An asker that throws must cost no other its answer.
            Context context = Vertx.currentContext();
            askers.forEach(asker -> context.runOnContext(_ -> asker.handle(result)));
            isAsking = false;
            askForAll();
        });
    }
}
