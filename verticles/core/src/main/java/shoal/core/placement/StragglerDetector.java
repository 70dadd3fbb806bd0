package shoal.core.placement;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Detects a straggler: a stage whose recent micro-batches take several times as long as its earlier ones, by the
 * median. Micro-batches are compared with those of similar size and depth. A node that was slow from the start is the
 * planner's concern. Each pipeline needs its own instance, since a node may have other layers there.
 */
public final class StragglerDetector {
    /** The number of recent micro-batches whose median must be slow. */
    static final int LATE = 16;

    private static final int EARLY = 128;

    /** A stage is slow if it takes this many times its earlier time. */
    public static final int TIMES_SLOWER = 4;

    private static final long LEAST_MICROS = 20_000;

    private record Key(int stage, StageLoad.Shape shape) {}

    /** The recent and the earlier measurements, in microseconds. */
    private static final class Measured {
        private final Deque<Long> late = new ArrayDeque<>();
        private final Deque<Long> early = new ArrayDeque<>();
    }

    private final Map<Key, Measured> measured = new HashMap<>();
    private long[] tokens = new long[0];
    private long[] micros = new long[0];

    /**
     * Call this whenever a micro-batch has returned.
     *
     * @return the stages that have become slow since the last call, whose measurement then restarts
     */
    public List<Integer> look(StageLoad load) {
        boolean first = tokens.length != load.stages();
        if (first) {
            tokens = new long[load.stages()];
            micros = new long[load.stages()];
        }
        var slow = new ArrayList<Integer>();
        for (int stage = 0; stage < tokens.length; stage++) {
            long moreTokens = load.tokens(stage) - tokens[stage];
            long moreMicros = load.busyMicros(stage) - micros[stage];
            tokens[stage] = load.tokens(stage);
            micros[stage] = load.busyMicros(stage);
            if (!first && moreTokens > 0 && isSlow(stage, load.lastShape(), moreMicros)) {
                slow.add(stage);
            }
        }
        return slow;
    }

    /**
     * One micro-batch was computed.
     *
     * @param micros that the stage computed
     */
    boolean isSlow(int stage, StageLoad.Shape shape, long micros) {
        var key = new Key(stage, shape);
        Measured of = measured.computeIfAbsent(key, _ -> new Measured());
        of.late.add(Math.max(0, micros));
        if (of.late.size() > LATE) {
            of.early.add(of.late.remove());
        }
        if (of.early.size() > EARLY) {
            of.early.remove();
        }
        // This runs for every token, and a micro-batch that was quick needs no sorting to tell that.
        if (of.early.size() < LATE || micros <= LEAST_MICROS) {
            return false;
        }
        long usual = median(of.early);
        long now = median(of.late);
        boolean slow = now > TIMES_SLOWER * usual && now - usual > LEAST_MICROS;
        if (slow) {
            measured.keySet().removeIf(other -> other.stage() == stage);
        }
        return slow;
    }

    private static long median(Deque<Long> values) {
        return values.stream()
                .mapToLong(Long::longValue)
                .sorted()
                .skip(values.size() / 2)
                .findFirst()
                .orElse(0);
    }
}
