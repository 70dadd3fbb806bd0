package shoal.verticles.fuzz;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.ThrowableProxy;
import ch.qos.logback.core.AppenderBase;
import io.vertx.core.Context;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.slf4j.LoggerFactory;

/** The event loop of the parsers that need one. */
public final class Loop {
    private static final Queue<Throwable> UNHANDLED = new ConcurrentLinkedQueue<>();
    public static final Vertx VERTX = Vertx.vertx(
                    new VertxOptions().setEventLoopPoolSize(1).setWorkerPoolSize(1))
            .exceptionHandler(UNHANDLED::add);
    private static final Context CONTEXT = VERTX.getOrCreateContext();

    static {
        // A fault that costs only one peer its connection is logged and not thrown.
        var faults = new AppenderBase<ILoggingEvent>() {
            @Override
            protected void append(ILoggingEvent event) {
                if (event.getThrowableProxy() instanceof ThrowableProxy fault) {
                    UNHANDLED.add(fault.getThrowable());
                }
            }
        };
        faults.start();
        var log = (Logger) LoggerFactory.getLogger("shoal.verticles.torrent");
        log.setLevel(Level.DEBUG);
        log.setAdditive(false);
        log.addAppender(faults);
    }

    private Loop() {}

    /** Runs the task, and then what it has left to the worker and the loop. Throws what any of these has thrown. */
    public static void run(Runnable task) {
        var done = new CompletableFuture<Void>();
        CONTEXT.runOnContext(_ -> {
            // The worker waits for the task, or it would be chance whether a result is there before its listener.
            var ended = new CompletableFuture<Void>();
            CONTEXT.executeBlocking(ended::join, false);
            try {
                task.run();
            } catch (RuntimeException | Error thrown) {
                UNHANDLED.add(thrown);
            }
            ended.complete(null);
            CONTEXT.executeBlocking(() -> null, false).onComplete(_ -> CONTEXT.runOnContext(_ -> done.complete(null)));
        });
        done.join();
        if (UNHANDLED.poll() instanceof Throwable thrown) {
            UNHANDLED.clear();
            throw new IllegalStateException("thrown on the event loop", thrown);
        }
    }
}
