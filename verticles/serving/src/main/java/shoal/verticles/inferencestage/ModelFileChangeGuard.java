package shoal.verticles.inferencestage;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.function.Supplier;
import shoal.codec.base.Hash256;
import shoal.engine.model.Stage;

/**
 * Keeps stages from computing with a file that its user has written over. They would give wrong answers, and end the process where the
 * file has become shorter. The stages are closed a moment later, as after any damage. Computing thread only.
 */
final class ModelFileChangeGuard {
    private static final long LOOK_NANOS = Duration.ofMillis(20).toNanos();

    private final Supplier<Set<Hash256>> overwritten;
    private final Set<Stage> spoiled = Collections.newSetFromMap(new WeakHashMap<>());
    private long nextLookNanos = System.nanoTime();

    /** @param overwritten gives the pieces roots of such files, each once */
    ModelFileChangeGuard(Supplier<Set<Hash256>> overwritten) {
        this.overwritten = overwritten;
    }

    boolean isSound(Stage stage, Supplier<List<StageRegistry.Open>> open) {
        long now = System.nanoTime();
        if (now - nextLookNanos >= 0) {
            nextLookNanos = now + LOOK_NANOS;
            for (Hash256 root : overwritten.get()) {
                open.get().stream()
                        .filter(each -> each.shard().files().contains(root))
                        .forEach(each -> spoiled.add(each.stage()));
            }
        }
        return !spoiled.contains(stage);
    }
}
