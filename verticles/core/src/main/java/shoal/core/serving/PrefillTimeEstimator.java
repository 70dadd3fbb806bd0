package shoal.core.serving;

import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.ToDoubleFunction;
import org.jspecify.annotations.Nullable;

/** Estimates when one prompt's prefill will end. A token's time grows with its position, so a line is fitted to the times so far. */
final class PrefillTimeEstimator {
    /** Pages come in bursts, so the time is taken over at least so long. */
    private static final long SAMPLE_NANOS = 1_000_000_000;

    private static final int LEAST_SAMPLES_OF_A_LINE = 4;

    private record Sample(double position, int tokens, double tokenNanos) {}

    private final List<Sample> samples = new ArrayList<>();
    private @Nullable Pipeline prefillers;
    private int position;
    private boolean hasSettled;
    private long atNanos;

    void reached(int computed, Pipeline through, long nowNanos) {
        // New prefill nodes begin with a pause or a burst, which says nothing of their pace.
        if (through != prefillers || computed < position) {
            hasSettled = false;
            prefillers = through;
            samples.clear();
        } else if (computed > position && nowNanos - atNanos >= SAMPLE_NANOS) {
            if (hasSettled) {
                samples.add(new Sample(
                        (position + computed) / 2.0,
                        computed - position,
                        (double) (nowNanos - atNanos) / (computed - position)));
            }
            hasSettled = true;
        } else {
            return;
        }
        position = computed;
        atNanos = nowNanos;
    }

    /** Empty until that can be said. */
    OptionalLong secondsUntil(int end) {
        if (samples.isEmpty()) {
            return OptionalLong.empty();
        }
        double middle = mean(Sample::position);
        double nanos = mean(Sample::tokenNanos);
        double slope = samples.size() < LEAST_SAMPLES_OF_A_LINE
                ? 0
                : mean(each -> (each.position() - middle) * (each.tokenNanos() - nanos))
                        / mean(each -> Math.pow(each.position() - middle, 2));
        return OptionalLong.of((long) Math.ceil((end - position)
                * (nanos + Math.clamp(slope, 0, nanos / middle) * ((end + position) / 2.0 - middle))
                / 1e9));
    }

    private double mean(ToDoubleFunction<Sample> value) {
        return samples.stream()
                        .mapToDouble(each -> each.tokens() * value.applyAsDouble(each))
                        .sum()
                / samples.stream().mapToInt(Sample::tokens).sum();
    }
}
