package shoal.verticles.group;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.concurrent.Callable;

/** Runs what may wait for minutes, as a download does. That is too long for one of Vert.x's workers. */
final class Blocking {
    private Blocking() {}

    /** The future completes on the context. */
    static <T> Future<T> run(Context context, String name, Callable<T> task) {
        Promise<T> done = Promise.promise();
        Thread.ofPlatform().daemon().name(name).start(() -> {
            try {
                T result = task.call();
                context.runOnContext(_ -> done.complete(result));
            } catch (Throwable failure) {
                context.runOnContext(_ -> done.fail(failure));
            }
        });
        return done.future();
    }
}
