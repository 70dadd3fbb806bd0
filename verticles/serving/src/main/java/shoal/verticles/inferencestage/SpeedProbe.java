package shoal.verticles.inferencestage;

import java.lang.foreign.Arena;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.time.Duration;
import java.time.Instant;
import java.util.EnumMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import shoal.bridge.cpu.Throttle;
import shoal.bridge.kernel.device.KernelCache;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.LayerWeights;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomLayers;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/** Measures a machine's speed for a type of weights on random layers, so that it needs no model. For the computing thread. */
public final class SpeedProbe {
    /** More than a processor's caches hold. */
    private static final long MOST_BYTES = 256L << 20;

    private static final long BUDGET_NANOS = 500_000_000;
    private static final int MOST_TOKENS = 64;

    /** In a process that has not computed yet, the JIT compilers take a core for the first second or two. */
    private static final int COLD_ROUNDS = 5;

    /** Other members may ask, and answers wait meanwhile. So a figure is used for this long, and until the node is idle. */
    private static final long VALID_NANOS = 600_000_000_000L;

    /** Computing threads spin between their jobs. If they get less of their cores' time, something else has had it. */
    private static final double FREE_SHARE = 0.85;

    /** Of one thread's speed, what each further thread adds in an estimate. Memory seldom feeds more than the given multiple. */
    private static final double GAIN_OF_THREAD = 0.6;

    private static final double MOST_GAIN = 3;

    private static final ThreadMXBean THREADS = ManagementFactory.getThreadMXBean();

    private final StageRegistry host;
    private final KernelCache cache = KernelCache.ofUser();
    private final Map<GgmlType, Looked> looks = new EnumMap<>(GgmlType.class);

    private boolean isCold = true;

    /** The last figure that this process has measured or taken over, for an account without a cache. */
    private record Looked(IdleSpeedCache speed, long atNanos) {}

    public SpeedProbe(StageRegistry host) {
        this.host = host;
    }

    /** The bytes of weights that one answer passes in a second, while no other program has the processor. */
    public long bytesPerSecond(GgmlType type) {
        String key = KernelCache.key(
                        host.kernelsName(),
                        type.name(),
                        host.threads() + " of " + Runtime.getRuntime().availableProcessors(),
                        String.valueOf(probeBytes()))
                + ".speed";
        Looked last = looks.get(type);
        IdleSpeedCache known = IdleSpeedCache.read(cache, key, Instant.now());
        if (known == null && last != null) {
            known = last.speed;
        }
        if (known == null
                || (last == null
                        ? known.isEstimate()
                        : System.nanoTime() - last.atNanos > VALID_NANOS && host.isIdle())) {
            known = measure(type).after(known);
            known.write(cache, key);
            looks.put(type, new Looked(known, System.nanoTime()));
        }
        looks.putIfAbsent(type, new Looked(known, System.nanoTime()));
        return known.bytesPerSecond();
    }

    private long probeBytes() {
        return Math.min(MOST_BYTES, host.memoryBytes() / 4);
    }

    private IdleSpeedCache measure(GgmlType type) {
        FileType pure = Stream.of(FileType.values())
                .filter(each -> each.most() == type)
                .findFirst()
                .orElse(FileType.Q8_0);
        try (Arena arena = Arena.ofShared()) {
            var layers = new RandomLayers(pure, probeBytes(), arena);
            try (Stage stage = Architectures.open(layers, layers.range(), StageSettings.of(host.kernels()))) {
                if (stage.compiled().isDisplaced()) {
                    return new IdleSpeedCache(Math.max(1, host.speedMeter().triedSpeed()), true, Instant.now());
                }
                double bytes = 1e9 * LayerWeights.tokenBytes(layers.header(), layers.range());
                long nanos = Long.MAX_VALUE;
                boolean isFree = false;
                for (int round = isCold && !host.hasStages() ? COLD_ROUNDS : 1; round > 0; round--) {
                    long began = System.nanoTime();
                    long ofProcess = processNanos();
                    long ofThread = THREADS.getCurrentThreadCpuTime();
                    nanos = Math.min(nanos, StageSpeedProbe.tokenNanos(stage, BUDGET_NANOS, MOST_TOKENS));
                    double least = FREE_SHARE * (System.nanoTime() - began);
                    isFree |= THREADS.getCurrentThreadCpuTime() - ofThread > least
                            && processNanos() - ofProcess > least * host.threads();
                }
                isCold = false;
                // A device's name has a colon. Its speed hardly depends on the processor.
                if (isFree || host.kernelsName().contains(":")) {
                    return new IdleSpeedCache(Math.round(bytes / nanos), false, Instant.now());
                }
                double gain = Math.min(MOST_GAIN, 1 + GAIN_OF_THREAD * (host.threads() - 1));
                return new IdleSpeedCache(
                        Math.round(bytes / Math.min(nanos, loneThreadNanos(stage) / gain)), true, Instant.now());
            }
        }
    }

    private static long processNanos() {
        return ProcessHandle.current()
                .info()
                .totalCpuDuration()
                .orElse(Duration.ZERO)
                .toNanos();
    }

    /** The processor time of a token on one thread, which other programs do not lengthen. Several threads would count their waits. */
    private static long loneThreadNanos(Stage stage) {
        return CompletableFuture.supplyAsync(
                        () -> {
                            var one = new Throttle.Limit();
                            one.set(1);
                            one.adopt();
                            return StageSpeedProbe.tokenNanos(
                                    stage, BUDGET_NANOS, MOST_TOKENS, THREADS::getCurrentThreadCpuTime);
                        },
                        Thread.ofPlatform().name("speed of one thread")::start)
                .join();
    }
}
