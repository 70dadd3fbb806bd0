package shoal.verticles.inferencestage;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.lang.management.ManagementFactory;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.cpu.Throttle;
import shoal.bridge.kernel.ExpendableThread;
import shoal.codec.command.CommandException;

/**
 * The one thread that computes: does what it is handed, in order. When there is nothing to do it looks out for a moment before it
 * sleeps, since the next micro-batch often follows at once and waking a thread takes longer than handing work to one that is awake. A
 * thread of its own instead of Vert.x's workers: theirs pass each task through two queues.
 */
final class ComputeThread implements AutoCloseable {
    /** Its processor time costs nothing as long as each computing thread has a core of its own. */
    private static final long LOOKOUT_NANOS = 50_000;

    private static final int LOOKS_AT_CLOCK = 32;

    private final Vertx vertx;
    private final ConcurrentLinkedDeque<Runnable> waiting = new ConcurrentLinkedDeque<>();
    private volatile Thread thread;
    private final AtomicLong tasks = new AtomicLong();
    private volatile boolean asleep;
    private volatile boolean closed;
    private @Nullable BooleanSupplier filler;

    ComputeThread(Vertx vertx) {
        this.vertx = vertx;
        thread = create();
        thread.start();
    }

    private Thread create() {
        return Thread.ofPlatform()
                .daemon()
                .name("compute")
                .stackSize(ExpendableThread.STACK_BYTES)
                .unstarted(this::work);
    }

    /** Does it when all that was handed over before is done; a task may not throw. For any thread. */
    void execute(Runnable task) {
        waiting.add(task);
        wake();
    }

    /** Does it right after the running task. */
    void executeNext(Runnable task) {
        waiting.addFirst(task);
        wake();
    }

    boolean isCurrent() {
        return Thread.currentThread() == thread;
    }

    private void wake() {
        if (asleep) {
            LockSupport.unpark(thread);
        }
    }

    /** As {@link #execute}; the future completes on the caller's context. */
    <T> Future<T> run(Callable<T> task) {
        return run(task, (work, _) -> execute(work));
    }

    /** As {@link #executeNext}; the future completes on the caller's context. */
    <T> Future<T> runNext(Callable<T> task) {
        return run(task, (work, _) -> executeNext(work));
    }

    /** As {@link #run}, for a task that may call a device's driver. If that never returns, the task fails and a new thread goes on. */
    <T> Future<T> runOnDevice(Callable<T> task) {
        return run(task, (work, fail) -> execute(expendable(work, fail)));
    }

    /** As {@link #executeNext}, for such a task. */
    void executeNextOnDevice(Runnable task, Consumer<Throwable> fail) {
        executeNext(expendable(task, fail));
    }

    private Runnable expendable(Runnable work, Consumer<Throwable> fail) {
        return () -> ExpendableThread.run(work, failure -> {
            fail.accept(failure);
            thread = create();
            thread.start();
        });
    }

    private <T> Future<T> run(Callable<T> task, BiConsumer<Runnable, Consumer<Throwable>> queue) {
        if (closed) {
            return Future.failedFuture(CommandException.notLoaded());
        }
        Context caller = vertx.getOrCreateContext();
        Promise<T> done = Promise.promise();
        Consumer<Throwable> fail = failure -> caller.runOnContext(_ -> done.fail(failure));
        queue.accept(
                () -> {
                    try {
                        T result = task.call();
                        caller.runOnContext(_ -> done.complete(result));
                    } catch (Throwable failure) {
                        fail.accept(failure);
                    }
                },
                fail);
        return done.future();
    }

    /**
     * Calls it again and again while no task waits, until it returns false or another takes its place. Each call is to be short, and may not
     * throw. For this thread's own tasks.
     */
    void whileIdle(BooleanSupplier work) {
        filler = work;
    }

    private void work() {
        while (true) {
            Runnable task = waiting.poll();
            if (task != null) {
                task.run();
                tasks.incrementAndGet();
                Throttle.rest(0);
            } else if (closed && waiting.isEmpty()) { // The last task may have come since the poll.
                return;
            } else if (filler != null) {
                filler = filler.getAsBoolean() ? filler : null;
            } else if (!lookOut()) {
                sleep();
            }
        }
    }

    /** @return whether there is something to do */
    private boolean lookOut() {
        long until = System.nanoTime() + LOOKOUT_NANOS;
        do {
            for (int i = 0; i < LOOKS_AT_CLOCK; i++) {
                if (!waiting.isEmpty()) {
                    return true;
                }
                Thread.onSpinWait();
            }
        } while (System.nanoTime() - until < 0);
        return false;
    }

    private void sleep() {
        asleep = true;
        try {
            while (waiting.isEmpty() && !closed) {
                LockSupport.park(this);
            }
        } finally {
            asleep = false;
        }
    }

    /** How many tasks it has done. */
    long tasks() {
        return tasks.get();
    }

    long processorNanos() {
        return ManagementFactory.getThreadMXBean().getThreadCpuTime(thread.threadId());
    }

    boolean isIdle() {
        return asleep;
    }

    /** Whether it has ended, and so computes nothing any more. */
    boolean hasEnded() {
        return !thread.isAlive();
    }

    /** It ends when all that was handed over is done. */
    @Override
    public void close() {
        closed = true;
        LockSupport.unpark(thread);
    }
}
