package shoal.verticles.quic;

import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import io.vertx.core.internal.VertxBootstrap;
import io.vertx.core.transport.Transport;
import java.util.ArrayDeque;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A bounded worker pool that has only as many threads as there were tasks at once in the last minute. The JDK's bounded pool starts a
 * thread for each task until it is full, and then takes them in turns, so none of them ever ends.
 */
public final class ElasticWorkers extends ThreadPoolExecutor {
    /** The check for blocked threads only logs, and wakes a thread each time. */
    private static final long BLOCKED_CHECK_MILLIS = 5000;

    private final ArrayDeque<Runnable> waiting = new ArrayDeque<>();
    private int free;

    ElasticWorkers(ThreadFactory threads, int most) {
        super(0, Integer.MAX_VALUE, 1, TimeUnit.MINUTES, new SynchronousQueue<>(), threads);
        free = most;
    }

    /**
     * A Vert.x with such pools, on the native transport if there is one. A pool of one keeps its thread, since its tasks may own confined
     * memory.
     */
    public static Vertx vertx() {
        Transport system = Transport.nativeTransport();
        return VertxBootstrap.create()
                .options(new VertxOptions().setBlockedThreadCheckInterval(BLOCKED_CHECK_MILLIS))
                .transport((system != null && system.available() ? system : Transport.NIO).implementation())
                .executorServiceFactory((threads, _, most) ->
                        most == 1 ? Executors.newSingleThreadExecutor(threads) : new ElasticWorkers(threads, most))
                .init()
                .vertx();
    }

    @Override
    public synchronized void execute(Runnable task) {
        if (free == 0 && !isShutdown()) {
            waiting.add(task);
        } else {
            super.execute(() -> work(task));
            free--;
        }
    }

    private void work(Runnable first) {
        for (Runnable task = first; task != null; task = next()) {
            try {
                task.run();
            } catch (RuntimeException | Error failure) {
                Thread.currentThread().getUncaughtExceptionHandler().uncaughtException(Thread.currentThread(), failure);
            }
        }
    }

    private synchronized @Nullable Runnable next() {
        Thread.interrupted(); // It was meant for the last task.
        Runnable task = waiting.poll();
        if (task == null) {
            free++;
        }
        return task;
    }

    @Override
    public synchronized List<Runnable> shutdownNow() {
        super.shutdownNow();
        List<Runnable> dropped = List.copyOf(waiting);
        waiting.clear();
        return dropped;
    }
}
