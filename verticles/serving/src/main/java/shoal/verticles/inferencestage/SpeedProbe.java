package shoal.verticles.inferencestage;

import java.lang.foreign.Arena;
import java.util.EnumMap;
import java.util.Map;
import java.util.stream.Stream;
import shoal.bridge.make.FileType;
import shoal.bridge.make.RandomLayers;
import shoal.bridge.model.Stage;
import shoal.bridge.model.StageSettings;
import shoal.bridge.model.arch.Architectures;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.LayerWeights;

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

    private final StageHost host;
    private final Map<GgmlType, Measured> known = new EnumMap<>(GgmlType.class);

    private record Measured(long bytesPerSecond, long atNanos) {}

    public SpeedProbe(StageHost host) {
        this.host = host;
    }

    /** The bytes of weights that one answer passes in a second. Other load only lowers that, so the best figure stays. */
    public long bytesPerSecond(GgmlType type) {
        Measured last = known.get(type);
        if (last == null || System.nanoTime() - last.atNanos > VALID_NANOS && host.isIdle()) {
            last = new Measured(Math.max(measure(type), last == null ? 1 : last.bytesPerSecond), System.nanoTime());
            known.put(type, last);
        }
        return last.bytesPerSecond;
    }

    private long measure(GgmlType type) {
        FileType pure = Stream.of(FileType.values())
                .filter(each -> each.most() == type)
                .findFirst()
                .orElse(FileType.Q8_0);
        try (Arena arena = Arena.ofShared()) {
            var layers = new RandomLayers(pure, Math.min(MOST_BYTES, host.memoryBytes() / 4), arena);
            try (Stage stage = Architectures.open(layers, layers.range(), StageSettings.of(host.kernels()))) {
                if (stage.compiled().isDisplaced()) {
                    return host.speedMeter().triedSpeed();
                }
                long nanos = Long.MAX_VALUE;
                for (int round = known.isEmpty() && !host.hasStages() ? COLD_ROUNDS : 1; round > 0; round--) {
                    nanos = Math.min(nanos, StageSpeed.tokenNanos(stage, BUDGET_NANOS, MOST_TOKENS));
                }
                return Math.round(1e9 * LayerWeights.tokenBytes(layers.header(), layers.range()) / nanos);
            }
        }
    }
}
