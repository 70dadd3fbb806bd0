package shoal.core.failover;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.StateMachine;

/**
 * The failure detector for one machine. Heartbeats go out at a steady pace, and each reply is a sign of life. The
 * timeout is twice the longest recent silence, so that a busy machine is not declared dead. It is at least a floor plus
 * two round trips, which allows one retransmission. A machine whose process is known to have ended is lost at once. A
 * lost machine is still probed, less often, and is back when it replies.
 *
 * <p>Time in which this process did not run does not count as silence. The adaptive timeout follows accrual failure
 * detectors (Hayashibara et al., "The φ accrual failure detector", SRDS 2004). It uses the longest recent silence
 * instead of a normal distribution, which a loaded machine does not follow.
 */
public final class Liveness implements StateMachine<Liveness.Input, Liveness.Effect> {
    /** What can happen. */
    public sealed interface Input {
        /** Heartbeats can be sent, for the first time or again. */
        record Reached() implements Input {}

        /** The machine answered this heartbeat, or sent a message of its own after it. */
        record Heard(int number) implements Input {}

        /** The machine's process has ended: its ports refuse connections. */
        record Ended() implements Input {}

        /** The machine gains or loses work, which decides how closely it is watched. */
        record Serves(boolean serves) implements Input {}

        record Tick() implements Input {}
    }

    /** What the machine wants. */
    public sealed interface Effect {
        record Beat(int number) implements Effect {}

        /**
         * The machine is lost.
         *
         * @param why a clause that follows its name in a message
         */
        record Lost(String why) implements Effect {}

        /** A lost machine is back. Its knowledge of the work is out of date. */
        record Back() implements Effect {}
    }

    /**
     * How closely a machine is watched.
     *
     * @param pace the heartbeat interval
     * @param floor the silence that is always allowed, at least twice the pace
     * @param ceiling the silence that is never allowed
     */
    public record Bounds(Duration pace, Duration floor, Duration ceiling) {
        /** The bounds for a machine that answers depend on. */
        public static final Bounds CLOSE =
                new Bounds(Duration.ofMillis(100), Duration.ofMillis(700), Duration.ofMillis(2500));

        /** The bounds for a coordinator, where even a false positive is expensive. */
        public static final Bounds PATIENT =
                new Bounds(Duration.ofMillis(500), Duration.ofMillis(2000), Duration.ofMillis(6000));

        /** The bounds for a spare. */
        public static final Bounds LOOSE =
                new Bounds(Duration.ofSeconds(1), Duration.ofSeconds(4), Duration.ofSeconds(10));

        public Bounds {
            if (floor.compareTo(pace.multipliedBy(2)) < 0 || ceiling.compareTo(floor) < 0) {
                throw new IllegalArgumentException(
                        "a floor of " + floor + " and a ceiling of " + ceiling + " do not go with a pace of " + pace);
            }
        }
    }

    /** The memory of a long silence halves in this time. */
    private static final double HALF_LIFE_NANOS = Duration.ofSeconds(10).toNanos();

    /** The number of heartbeats whose send time is remembered. */
    private static final int REMEMBERED = 64;

    /** Weight of a new round trip among the old ones, as for TCP (RFC 6298, section 2). */
    private static final double ROUND_TRIP_GAIN = 0.125;

    private final Bounds close;
    private final Bounds loose;
    private final List<Effect> effects = new ArrayList<>();
    private boolean serves;
    private Bounds idle;
    private boolean reached;
    /** Whether it has answered yet: making the connection takes several round trips. */
    private boolean answered;

    private boolean lost;
    private int number;
    private long nextBeatNanos = Long.MAX_VALUE;
    private long heardNanos;
    private double longestNanos;
    private double roundTripNanos;
    private final long[] sentNanos = new long[REMEMBERED];

    public Liveness(Bounds close, Bounds loose) {
        this.close = close;
        this.loose = loose;
        idle = loose;
    }

    /** Replaces the loose bounds while the machine answers and does not serve. It takes effect with the next input. */
    public void whileIdle(Bounds bounds, long nowNanos) {
        if (bounds.pace().compareTo(idle.pace()) < 0) {
            changePace(nowNanos);
        }
        idle = bounds;
    }

    private void changePace(long nowNanos) {
        heardNanos = nowNanos; // Silences at the old pace say nothing about the new one.
        longestNanos = 0;
        nextBeatNanos = reached ? nowNanos : nextBeatNanos;
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        forgiveOwnAbsence(nowNanos);
        switch (input) {
            case Input.Reached() -> {
                if (!reached) {
                    reached = true;
                    heardNanos = nowNanos;
                    nextBeatNanos = nowNanos;
                }
            }
            case Input.Heard(int beat) -> heard(beat, nowNanos);
            case Input.Ended() -> lose("its process has ended");
            case Input.Serves(boolean now) -> {
                if (serves != now) {
                    serves = now;
                    changePace(nowNanos);
                }
            }
            case Input.Tick() -> {}
        }
        if (reached && !lost && nowNanos - heardNanos >= allowedNanos()) {
            lose("it has been silent for " + (nowNanos - heardNanos) / 1_000_000 + " ms");
        }
        if (nowNanos >= nextBeatNanos) {
            effects.add(new Effect.Beat(number));
            sentNanos[number % REMEMBERED] = nowNanos;
            number = number == Integer.MAX_VALUE ? 0 : number + 1;
            nextBeatNanos = nowNanos + pace().toNanos();
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return !reached || lost ? nextBeatNanos : Math.min(nextBeatNanos, heardNanos + allowedNanos());
    }

    /** How long the machine may be silent now, in nanoseconds. */
    long allowedNanos() {
        Bounds bounds = answered ? bounds() : idle;
        return Math.clamp(
                (long) Math.max(2 * longestNanos, bounds.floor().toNanos() + 2 * roundTripNanos),
                bounds.floor().toNanos(),
                bounds.ceiling().toNanos());
    }

    private Bounds bounds() {
        return serves ? close : answered || idle.pace().equals(loose.pace()) ? idle : loose;
    }

    private Duration pace() {
        return lost ? loose.pace() : bounds().pace();
    }

    private void heard(int beat, long nowNanos) {
        if (beat < number && number - beat <= REMEMBERED) {
            long roundTrip = nowNanos - sentNanos[beat % REMEMBERED];
            roundTripNanos += (answered ? ROUND_TRIP_GAIN : 1) * (roundTrip - roundTripNanos);
        }
        long silence = answered ? nowNanos - heardNanos : 0;
        answered = true;
        heardNanos = nowNanos;
        if (lost) {
            lost = false;
            answered = false; // That reply's delay is no valid round trip.
            longestNanos = 0;
            roundTripNanos = 0;
            nextBeatNanos = nowNanos;
            effects.add(new Effect.Back());
            return;
        }
        longestNanos = Math.max(silence, longestNanos * Math.pow(0.5, silence / HALF_LIFE_NANOS));
    }

    private void lose(String why) {
        if (!lost) {
            lost = true;
            effects.add(new Effect.Lost(why));
        }
    }

    /** Discounts this process's own pause, which a heartbeat that is over two intervals late reveals. */
    private void forgiveOwnAbsence(long nowNanos) {
        if (reached && nowNanos - nextBeatNanos > 2 * pace().toNanos()) {
            heardNanos = Math.min(nowNanos, heardNanos + (nowNanos - nextBeatNanos));
        }
    }
}
