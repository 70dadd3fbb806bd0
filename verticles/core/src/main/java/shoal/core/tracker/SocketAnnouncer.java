package shoal.core.tracker;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import shoal.codec.base.Backoff;
import shoal.codec.base.StateMachine;

/**
 * Decides when to connect to one WebSocket tracker, and when to announce each torrent there. The socket is open while there is a
 * torrent. Announces are spaced out, so that a seeder of hundreds of files keeps to a tracker's limits.
 *
 * @param <T> a torrent
 */
public final class SocketAnnouncer<T> implements StateMachine<SocketAnnouncer.Input<T>, SocketAnnouncer.Effect<T>> {
    static final long SPACING = Duration.ofMillis(25).toNanos();
    static final int BURST = 200;
    static final long LONGEST_PAUSE = Duration.ofSeconds(60).toNanos();
    static final long PING = Duration.ofSeconds(20).toNanos();
    static final long MIN_INTERVAL = Duration.ofSeconds(10).toNanos();

    private static final Backoff PAUSES = new Backoff(Duration.ofSeconds(1).toNanos(), LONGEST_PAUSE);
    private static final long UNANSWERED = Duration.ofSeconds(30).toNanos();
    private static final long MAX_INTERVAL = Duration.ofMinutes(30).toNanos();

    public sealed interface Input<T> {}

    public record Add<T>(T torrent) implements Input<T> {}

    public record Remove<T>(T torrent) implements Input<T> {}

    public record Completed<T>(T torrent) implements Input<T> {}

    public record FindMore<T>(T torrent) implements Input<T> {}

    /** The intervals are 0 where the tracker names none. */
    public record Replied<T>(T torrent, long intervalNanos, long minIntervalNanos) implements Input<T> {}

    public record Opened<T>() implements Input<T> {}

    /** The socket broke, or did not open. */
    public record Closed<T>() implements Input<T> {}

    public record Pong<T>() implements Input<T> {}

    public record Tick<T>() implements Input<T> {}

    public sealed interface Effect<T> {}

    /** It is answered by {@link Opened} or {@link Closed}. */
    public record Connect<T>() implements Effect<T> {}

    /** It also ends an attempt to connect, and is not answered. */
    public record Disconnect<T>(boolean silent) implements Effect<T> {}

    public record Ping<T>() implements Effect<T> {}

    public record Announce<T>(T torrent, AnnounceEvent event) implements Effect<T> {}

    private enum State {
        DOWN,
        CONNECTING,
        OPEN
    }

    private static final class Entry {
        AnnounceEvent event = AnnounceEvent.STARTED;
        long due;
        long announced;
        long minInterval = MIN_INTERVAL;
    }

    private final Map<T, Entry> torrents = new LinkedHashMap<>();
    private State state = State.DOWN;
    private long connectAt;
    private int failures;
    private long paidUntil;
    private long pingAt;
    private boolean awaitsPong;

    @Override
    public List<Effect<T>> handle(Input<T> input, long now) {
        var effects = new ArrayList<Effect<T>>();
        switch (input) {
            case Add(T torrent) -> torrents.put(torrent, new Entry());
            case Remove(T torrent) -> remove(torrent, effects);
            case Completed(T torrent) -> {
                Entry entry = torrents.get(torrent);
                if (entry != null && entry.event == AnnounceEvent.NONE) {
                    entry.event = AnnounceEvent.COMPLETED;
                    entry.due = now;
                }
            }
            case FindMore(T torrent) -> {
                Entry entry = torrents.get(torrent);
                if (entry != null) {
                    entry.due = Math.min(entry.due, entry.announced + entry.minInterval);
                }
            }
            case Replied(T torrent, long interval, long minInterval) -> {
                failures = 0;
                Entry entry = torrents.get(torrent);
                if (entry != null && entry.event == AnnounceEvent.NONE) {
                    entry.minInterval = Math.clamp(minInterval, MIN_INTERVAL, MAX_INTERVAL);
                    entry.due = entry.announced
                            + Math.clamp(interval == 0 ? UNANSWERED : interval, entry.minInterval, MAX_INTERVAL);
                }
            }
            case Opened<T> _ -> {
                state = State.OPEN;
                awaitsPong = false;
                pingAt = now + PING;
                torrents.replaceAll((_, _) -> new Entry());
            }
            case Closed<T> _ -> down(now);
            case Pong<T> _ -> awaitsPong = false;
            case Tick<T> _ -> {}
        }
        act(now, effects);
        return effects;
    }

    private void remove(T torrent, List<Effect<T>> effects) {
        Entry entry = torrents.remove(torrent);
        if (entry != null && state == State.OPEN && entry.event != AnnounceEvent.STARTED) {
            effects.add(new Announce<>(torrent, AnnounceEvent.STOPPED));
        }
        if (torrents.isEmpty() && state != State.DOWN) {
            state = State.DOWN;
            effects.add(new Disconnect<>(false));
        }
    }

    private void down(long now) {
        state = State.DOWN;
        connectAt = now + PAUSES.nanos(failures++);
    }

    private void act(long now, List<Effect<T>> effects) {
        if (state == State.DOWN && !torrents.isEmpty() && now >= connectAt) {
            state = State.CONNECTING;
            effects.add(new Connect<>());
        }
        if (state != State.OPEN) {
            return;
        }
        if (now >= pingAt) {
            if (awaitsPong) {
                down(now);
                effects.add(new Disconnect<>(true));
                return;
            }
            awaitsPong = true;
            pingAt = now + PING;
            effects.add(new Ping<>());
        }
        torrents.forEach((torrent, entry) -> {
            if (entry.due <= now && nextTurn() <= now) {
                paidUntil = Math.max(paidUntil, now) + SPACING;
                effects.add(new Announce<>(torrent, entry.event));
                entry.event = AnnounceEvent.NONE;
                entry.announced = now;
                entry.due = now + UNANSWERED;
            }
        });
    }

    private long nextTurn() {
        return paidUntil - (BURST - 1) * SPACING;
    }

    @Override
    public long deadlineNanos() {
        if (state != State.OPEN) {
            return state == State.DOWN && !torrents.isEmpty() ? connectAt : Long.MAX_VALUE;
        }
        long due =
                torrents.values().stream().mapToLong(entry -> entry.due).min().orElse(Long.MAX_VALUE);
        return Math.min(pingAt, Math.max(due, nextTurn()));
    }
}
