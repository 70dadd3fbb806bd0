package shoal.bridge.kernel;

import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Lets a stage call its driver on the caller's thread. A driver that gives up would end the process if it got control back, so the
 * thread that has called it stops for good, without leaving its stack. Other callers' work goes to a thread that the stage can spare.
 */
public final class ExpendableThread {
    /** ggml visits a graph by recursion, and drivers compile shaders on the calling thread. */
    public static final long STACK_BYTES = 32 << 20;

    private static final ThreadLocal<Consumer<RuntimeException>> HEIR = new ThreadLocal<>();

    private ExpendableThread() {}

    /**
     * @param work holds no lock while it runs a batch
     * @param heir is told on this thread, with what the work would have thrown, if this call is never to return
     */
    public static void run(Runnable work, Consumer<RuntimeException> heir) {
        HEIR.set(heir);
        try {
            work.run();
        } finally {
            HEIR.remove();
        }
    }

    /** Null outside of {@link #run}. */
    public static @Nullable Consumer<RuntimeException> heir() {
        return HEIR.get();
    }
}
