package shoal.bridge.kernel.ggml;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Supplier;
import shoal.bridge.kernel.ExpendableThread;
import shoal.bridge.kernel.device.DeviceException;

/**
 * The thread on which ggml is called for callers who cannot spare their own. ggml aborts the process as soon as its failure callback
 * returns. So that callback stops the thread for ever, the caller gets an exception, and a new thread takes over.
 */
final class GgmlThread implements AutoCloseable {
    /** Takes why ggml gave up, and never returns. */
    private static final ThreadLocal<Consumer<String>> ABANDON = new ThreadLocal<>();

    private ExecutorService thread = start();

    private static ExecutorService start() {
        return Executors.newSingleThreadExecutor(Thread.ofPlatform()
                .name(GgmlKernels.THREAD)
                .daemon()
                .stackSize(ExpendableThread.STACK_BYTES)
                .factory());
    }

    /** @throws DeviceException that is {@link DeviceException#lost lost}, if ggml gave up */
    synchronized <T> T call(Supplier<T> work) {
        var result = new CompletableFuture<T>();
        try {
            return result.completeAsync(
                            () -> {
                                ABANDON.set(why -> {
                                    result.completeExceptionally(new DeviceException(why, true));
                                    while (true) {
                                        LockSupport.park();
                                    }
                                });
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

    /** Lets the calling thread stand in for it. It has its name meanwhile, by which a crash is blamed on the device. */
    static <T> T callHere(Supplier<T> work, Consumer<String> abandon) {
        Thread current = Thread.currentThread();
        String name = current.getName();
        current.setName(GgmlKernels.THREAD);
        ABANDON.set(abandon);
        try {
            return work.get();
        } finally {
            ABANDON.remove();
            current.setName(name);
        }
    }

    /** Returns only on other threads. */
    static void abandonIfCurrent(String why) {
        if (ABANDON.get() instanceof Consumer<String> abandon) {
            abandon.accept(why);
        }
    }

    @Override
    public synchronized void close() {
        thread.shutdown();
    }
}
