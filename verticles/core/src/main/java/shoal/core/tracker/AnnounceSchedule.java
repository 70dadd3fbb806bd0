package shoal.core.tracker;

import java.util.ArrayList;
import java.util.List;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Backoff;
import shoal.codec.base.StateMachine;

/**
 * When one torrent is announced to one tracker, and with which event. An event is repeated until the tracker has taken
 * it. The first tick starts it, and each {@link Send} must be followed by {@link Accepted} or {@link Failed}.
 */
public final class AnnounceSchedule implements StateMachine<AnnounceSchedule.Input, AnnounceSchedule.Effect> {
    private static final long SECOND = 1_000_000_000L;
    private static final long USUAL_INTERVAL_SECONDS = 1_800;
    private static final long USUAL_MIN_INTERVAL_SECONDS = 30;
    private static final Backoff RETRIES = new Backoff(2 * SECOND, 900 * SECOND);
    private static final Backoff RETRIES_AFTER_REFUSAL = new Backoff(30 * SECOND, 900 * SECOND);

    public sealed interface Input {}

    public record Tick() implements Input {}

    public record Completed() implements Input {}

    public record FindMore() implements Input {}

    public record Stop() implements Input {}

    /** 0 stands for an interval that the tracker has not named. */
    public record Accepted(long intervalSeconds, long minIntervalSeconds) implements Input {}

    /** @param refused whether the tracker has answered, and said no */
    public record Failed(boolean refused) implements Input {}

    public sealed interface Effect {}

    public record Send(AnnounceEvent event) implements Effect {}

    /** Nothing follows. */
    public record Ended() implements Effect {}

    private final RandomGenerator random;
    private final List<Effect> effects = new ArrayList<>();
    private @Nullable AnnounceEvent underWay;
    private boolean started;
    private boolean owesCompleted;
    private boolean stopping;
    private boolean ended;
    private int failures;
    private long dueNanos;
    private long earliestNanos;

    public AnnounceSchedule(RandomGenerator random) {
        this.random = random;
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        switch (input) {
            case Tick _ -> {}
            case Completed _ -> owesCompleted = true;
            case FindMore _ -> dueNanos = Math.min(dueNanos, earliestNanos);
            case Stop _ -> stopping = true;
            case Accepted accepted -> accept(accepted, nowNanos);
            case Failed(boolean refused) -> backOff(refused, nowNanos);
        }
        if (underWay == null && !ended) {
            if (stopping) {
                leave();
            } else if (nowNanos >= dueNanos || owesCompleted && failures == 0) {
                send(!started ? AnnounceEvent.STARTED : owesCompleted ? AnnounceEvent.COMPLETED : AnnounceEvent.NONE);
            }
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return underWay != null || ended ? Long.MAX_VALUE : dueNanos;
    }

    private void accept(Accepted accepted, long nowNanos) {
        started = underWay != AnnounceEvent.STOPPED;
        owesCompleted &= underWay != AnnounceEvent.COMPLETED;
        underWay = null;
        failures = 0;
        long interval = seconds(accepted.intervalSeconds, USUAL_INTERVAL_SECONDS);
        long minInterval = seconds(accepted.minIntervalSeconds, Math.min(interval, USUAL_MIN_INTERVAL_SECONDS));
        dueNanos = nowNanos + Math.max(interval, minInterval) * SECOND;
        earliestNanos = nowNanos + minInterval * SECOND;
    }

    private static long seconds(long told, long usual) {
        return told <= 0 ? usual : Math.clamp(told, 2, 86_400);
    }

    private void backOff(boolean refused, long nowNanos) {
        underWay = null;
        long pause = (refused ? RETRIES_AFTER_REFUSAL : RETRIES).nanos(failures++);
        // The jitter keeps the torrents of one process from coming back together.
        dueNanos = nowNanos + pause + random.nextLong(pause / 4);
        earliestNanos = refused ? dueNanos : nowNanos + Math.min(pause, USUAL_MIN_INTERVAL_SECONDS * SECOND);
    }

    /** A tracker that has failed last is not waited for. */
    private void leave() {
        if (started && failures == 0) {
            send(owesCompleted ? AnnounceEvent.COMPLETED : AnnounceEvent.STOPPED);
        } else {
            ended = true;
            effects.add(new Ended());
        }
    }

    private void send(AnnounceEvent event) {
        underWay = event;
        effects.add(new Send(event));
    }
}
