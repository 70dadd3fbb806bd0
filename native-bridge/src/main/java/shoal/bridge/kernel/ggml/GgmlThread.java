package shoal.bridge.kernel.ggml;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import shoal.bridge.kernel.device.DeviceException;

/**
 * The thread on which ggml is called. ggml aborts the process as soon as its failure callback returns. So that callback parks the thread
 * for ever, the caller gets an exception, and a new thread takes over.
 */
final class GgmlThread implements AutoCloseable {
    /** ggml visits a graph by recursion, and drivers compile shaders on the calling thread. */
    private static final long STACK_BYTES = 32 << 20;

    private static final ThreadLocal<CompletableFuture<?>> RUNNING = new ThreadLocal<>();

    private ExecutorService thread = start();

    private static ExecutorService start() {
        return Executors.newSingleThreadExecutor(Thread.ofPlatform()
                .name(GgmlKernels.THREAD)
                .daemon()
                .stackSize(STACK_BYTES)
                .factory());
    }

    /** @throws DeviceException that is {@link DeviceException#lost lost}, if ggml gave up */
    synchronized <T> T call(Supplier<T> work) {
        var result = new CompletableFuture<T>();
        try {
            return result.completeAsync(
                            () -> {
                                RUNNING.set(result);
                                return work.get();
                            },
                            thread)
                    .join();
        } catch (CompletionException failure) {
            if (failure.getCause() instanceof DeviceException device && device.lost()) {
                thread.shutdown();
                thread = start();
            }
            throw failure.getCause() instanceof RuntimeException cause ? cause : failure;
        }
    }

    void run(Runnable work) {
        call(() -> {
            work.run();
            return true;
        });
    }

    /** Returns only on other threads. */
    static void abandonIfCurrent(String why) {
        CompletableFuture<?> result = RUNNING.get();
        if (result != null) {
            result.completeExceptionally(new DeviceException(why, true));
            while (true) {
                LockSupport.park();
            }
        }
    }

    @Override
    public synchronized void close() {
        thread.shutdown();
    }
}
