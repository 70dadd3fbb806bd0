package shoal.verticles.client;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import shoal.verticles.quic.QuicEndpoint;

/** Waits for a future on a program's own thread, never on an event loop. */
public final class BlockingWait {
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(2);

    private BlockingWait() {}

    /** The future's result; a failure is thrown as it is where it is a RuntimeException. */
    public static <T> T await(Future<T> future) {
        if (Context.isOnEventLoopThread()) {
            throw new IllegalStateException("an event loop may not wait");
        }
        try {
            return future.toCompletionStage().toCompletableFuture().join();
        } catch (CompletionException failure) {
            if (failure.getCause() instanceof RuntimeException cause) {
                throw cause;
            }
            throw failure;
        }
    }

    /** Closes a client. Nothing is lost if that fails or is cut off. */
    public static void close(QuicEndpoint endpoint, Vertx vertx) {
        close(endpoint, vertx, CLOSE_TIMEOUT);
    }

    /** @return whether both closed in time */
    static boolean close(QuicEndpoint endpoint, Vertx vertx, Duration timeout) {
        // A chained future would never complete: it needs the event loop that the second step ends.
        boolean endpointClosed = completes(endpoint.close(), timeout);
        return completes(vertx.close(), timeout) && endpointClosed;
    }

    private static boolean completes(Future<Void> future, Duration timeout) {
        return future.toCompletionStage()
                .toCompletableFuture()
                .handle((_, _) -> true)
                .completeOnTimeout(false, timeout.toMillis(), TimeUnit.MILLISECONDS)
                .join();
    }
}
