package shoal.core.courtesy;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.Backoff;
import shoal.codec.base.StateMachine;

/**
 * Decides when a machine gives way to its user's other programs, in two steps. Within seconds it computes only with the cores that they
 * leave. If they go on needing most of the processor, or its memory, it stands back: it computes only where the other machines cannot
 * hold the model. The first step costs nothing to undo, and the second moves gigabytes, so that one is slow both ways.
 */
public final class Courtesy implements StateMachine<Courtesy.Input, Courtesy.Effect> {
    public static final double NO_LIMIT = Double.POSITIVE_INFINITY;

    /** Less than this is a desktop at rest, or the client that shows the answer. A busy thread gets more even on a full machine. */
    private static final double NOTICED_CORES = 0.35;
    /** A program gets less than it wants while it competes. So more is left than it has used, and it grows into that. */
    private static final double GROWTH = 1.1;

    private static final double SLACK_CORES = 0.25;
    /** This share of the cores is kept, so that an answer that has nowhere else to go still ends. */
    private static final double KEPT_SHARE = 0.04;

    private static final long MOST_RESERVE_BYTES = 1L << 30;
    private static final int RESERVE_PARTS = 20;
    /** While other programs have less than one such part of the memory, a shortage is the model's own. */
    private static final int NOTICED_MEMORY_PARTS = 8;

    private static final long LIMIT_AFTER = Duration.ofSeconds(2).toNanos();
    private static final long CROWDED_FOR = Duration.ofSeconds(15).toNanos();
    private static final long SHORT_FOR = Duration.ofSeconds(5).toNanos();
    /** The calm that a return needs. It doubles while the user keeps coming back. */
    private static final Backoff CALM = Backoff.of(Duration.ofMinutes(1), Duration.ofMinutes(16));
    /** After so long, neither the last return nor the size of the layers that have left says anything. */
    private static final long FORGET_AFTER = Duration.ofMinutes(30).toNanos();

    private static final long WORKING_PACE = Duration.ofSeconds(1).toNanos();
    private static final long HOLDING_PACE = Duration.ofSeconds(10).toNanos();
    private static final long RESTING_PACE = Duration.ofMinutes(2).toNanos();

    /**
     * What the system tells. Other programs are all but Shoal's own processes.
     *
     * @param cores all logical processors. Other programs fill those without a computing thread before they cost one
     * @param otherCores how many of them other programs have kept busy since the last sample, on average
     * @param spareBytes what a program can still take without evicting weights
     * @param otherBytes what other programs have
     */
    public record Sample(double cores, double otherCores, long totalBytes, long spareBytes, long otherBytes) {}

    public enum Need {
        PROCESSOR,
        MEMORY
    }

    public sealed interface Input {
        /** The memory of all loaded layers, at the start and at each change. */
        record Holds(long bytes) implements Input {}

        /** Computing begins after a pause. */
        record Works() implements Input {}

        /** @param computes whether it has computed within the last seconds */
        record Measured(Sample sample, boolean computes) implements Input {}

        record Tick() implements Input {}
    }

    public sealed interface Effect {
        /** Is answered by {@link Input.Measured}. */
        record Measure() implements Effect {}

        /** @param cores may be a fraction, or {@link #NO_LIMIT} */
        record Limit(double cores) implements Effect {}

        record StandBack(Need need) implements Effect {}

        record Return() implements Effect {}
    }

    private final int threads;
    private final List<Effect> effects = new ArrayList<>();
    private long dueNanos = Long.MAX_VALUE;
    private long sampledNanos;
    private long heldBytes;
    private double limit = NO_LIMIT;
    private long noticedNanos;
    private long crowdedNanos;
    private long shortNanos;
    private boolean wasShort;
    private long calmNanos;
    private boolean standsBack;
    private long changedNanos;
    private int returns;
    /** What it held when it stood back. The room that these layers have left is no sign that the user is done. */
    private long givenBytes;

    /** @param threads that compute when nothing limits them */
    public Courtesy(int threads) {
        this.threads = threads;
    }

    @Override
    public List<Effect> handle(Input input, long now) {
        effects.clear();
        switch (input) {
            case Input.Holds(long bytes) -> {
                heldBytes = bytes;
                dueNanos = Math.min(dueNanos, now + (bytes > 0 ? WORKING_PACE : RESTING_PACE));
            }
            case Input.Works() -> dueNanos = Math.min(dueNanos, now + WORKING_PACE);
            case Input.Measured(Sample sample, boolean computes) -> measured(sample, computes, now);
            case Input.Tick() -> {
                if (now >= dueNanos) {
                    dueNanos = now + RESTING_PACE; // In case the sample never comes.
                    effects.add(new Effect.Measure());
                }
            }
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return dueNanos;
    }

    private void measured(Sample sample, boolean computes, long now) {
        long elapsed = Math.min(now - sampledNanos, HOLDING_PACE);
        sampledNanos = now;
        double left = sample.otherCores < NOTICED_CORES
                ? NO_LIMIT
                : Math.max(KEPT_SHARE * sample.cores, sample.cores - GROWTH * sample.otherCores - SLACK_CORES);
        noticedNanos = left < threads ? noticedNanos + elapsed : 0;
        double next = noticedNanos >= LIMIT_AFTER ? left : NO_LIMIT;
        if (next != limit) {
            limit = next;
            effects.add(new Effect.Limit(next));
        }

        // Layers that do not compute take no processor, so it is no reason to move them.
        boolean isCrowded = left < Math.min(threads, sample.cores) / 2;
        crowdedNanos = counted(crowdedNanos, isCrowded && computes, Math.min(elapsed, 2 * WORKING_PACE), CROWDED_FOR);
        long reserve = Math.min(MOST_RESERVE_BYTES, sample.totalBytes / RESERVE_PARTS);
        boolean othersMatter = sample.otherBytes > sample.totalBytes / NOTICED_MEMORY_PARTS;
        boolean isShort = othersMatter && heldBytes > 0 && sample.spareBytes < reserve;
        // Memory is seen at an instant, so a first sample tells nothing of the time before it.
        shortNanos = counted(shortNanos, isShort, isShort && !wasShort ? 0 : elapsed, SHORT_FOR);
        wasShort = isShort;

        if (standsBack) {
            long missing = now - changedNanos < FORGET_AFTER ? Math.max(0, givenBytes - heldBytes) : 0;
            boolean isCalm = !isCrowded && (!othersMatter || sample.spareBytes - missing >= 2 * reserve);
            calmNanos = isCalm ? calmNanos + elapsed : 0;
            if (calmNanos >= CALM.nanos(returns)) {
                comeBack(now);
            }
        } else if (shortNanos >= SHORT_FOR || crowdedNanos >= CROWDED_FOR) {
            standBack(shortNanos >= SHORT_FOR ? Need.MEMORY : Need.PROCESSOR, now);
        }
        boolean isUrgent = computes || isShort && !standsBack;
        dueNanos = now + (isUrgent ? WORKING_PACE : heldBytes > 0 || standsBack ? HOLDING_PACE : RESTING_PACE);
    }

    /** A pause counts twice, so that a build's short gaps do not hide it and bursts do not add up. */
    private static long counted(long nanos, boolean presses, long elapsed, long most) {
        return Math.clamp(nanos + (presses ? elapsed : -2 * elapsed), 0, most);
    }

    private void standBack(Need need, long now) {
        returns = now - changedNanos < FORGET_AFTER ? returns : 0;
        standsBack = true;
        changedNanos = now;
        calmNanos = 0;
        givenBytes = need == Need.MEMORY ? heldBytes : 0;
        effects.add(new Effect.StandBack(need));
    }

    private void comeBack(long now) {
        standsBack = false;
        changedNanos = now;
        returns++;
        effects.add(new Effect.Return());
    }
}
