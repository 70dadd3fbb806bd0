package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.launcher.Interception.intercept;

import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.Kernels;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Role;

/** One step takes hundreds of times as long as those before it. */
@Timeout(300)
@Tag("deep")
@Tag("serving")
class LongStepTest {
    private static final String REQUEST =
            "{\"temperature\": 0, \"max_tokens\": 40, \"ignore_eos\": true, \"prompt\": \"Once upon a time\"}";
    private static final String OVERDUE = "a step did not come back";

    /** Half a second passes between two, and a step of this model is overdue after little more than two seconds. */
    private static final int WORDS = 12;

    private final AtomicReference<Runnable> inNextStep = new AtomicReference<>();

    @Test
    void aStageIsWaitedForWhileItComputesAndNotOnceItIsStuck(@TempDir Path directory) throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            var words = new AtomicInteger();
            swarm.onSend = frame -> {
                words.addAndGet(frame instanceof BatchFrame.Computing ? 1 : 0);
                return frame;
            };
            swarm.aroundKernels("a", this::slowed);
            swarm.start(Role.NODE, "a");
            swarm.start(Role.COORDINATOR, "coordinator", "coordinator.nodes=1");
            swarm.awaitReady("a");
            swarm.http("/v1/completions", REQUEST);

            swarm.onFrame = frame -> {
                if (frame instanceof BatchFrame.TokenBatch) {
                    swarm.onFrame = _ -> {};
                    words.set(0);
                    inNextStep.set(() -> {
                        while (words.get() < WORDS) {
                            Thread.onSpinWait();
                        }
                    });
                }
            };
            String slow = swarm.http("/v1/completions", REQUEST);
            assertTrue(slow.contains("\"recoveries\":0") && words.get() >= WORDS, slow);

            var noticed = new CompletableFuture<Void>();
            swarm.onFrame = frame -> {
                if (frame instanceof BatchFrame.TokenBatch) {
                    swarm.onFrame = _ -> {};
                    inNextStep.set(noticed::join);
                }
            };
            CompletableFuture<String> stuck = CompletableFuture.supplyAsync(() -> ask(swarm));
            try {
                swarm.log.awaitLine(".*" + OVERDUE + ".*");
            } finally {
                noticed.complete(null);
            }
            assertTrue(stuck.get().contains("\"finish_reason\":\"length\""), stuck.get());
        }
    }

    private static String ask(SmallSwarm swarm) {
        try {
            return swarm.http("/v1/completions", REQUEST);
        } catch (Exception failure) {
            throw new IllegalStateException(failure);
        }
    }

    private Kernels slowed(Kernels kernels) {
        return intercept(
                Kernels.class,
                kernels,
                (_, _, result) -> !(result instanceof CompiledStage stage)
                        ? result
                        : intercept(CompiledStage.class, stage, (method, _, same) -> {
                            if (method.equals("run") && inNextStep.getAndSet(null) instanceof Runnable delay) {
                                delay.run();
                            }
                            return same;
                        }));
    }
}
