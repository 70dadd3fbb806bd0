package shoal.codec.pipeline;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Machine;
import shoal.codec.base.NodeId;

/**
 * Decides, from one coordinator's view, which of a model's coordinators is the primary. It looks for a primary and
 * follows its journal, takes over when the primary is lost or absent, and steps down when it is outranked. A takeover
 * starts a later term, and nodes that know a later term refuse the work of an earlier one. A coordinator that was only
 * frozen or partitioned is thus fenced off from every node that its successor uses.
 *
 * <p>During a partition two coordinators may still work at once, each with its own nodes. The {@link Journal}
 * guarantees that they never send different tokens for the same answer.
 */
public final class Succession implements Machine<Succession.Input, Succession.Effect> {
    /** What can happen. */
    public sealed interface Input {
        /** @param works whether to work without looking for others first */
        record Begin(boolean works) implements Input {}

        /** Another coordinator is the model's primary, and accepts followers. */
        record Works(NodeId other, int term) implements Input {}

        /** Another coordinator stands by for the model. */
        record StandsBy(NodeId other) implements Input {}

        /** The primary's journal stream has broken. */
        record Broken() implements Input {}

        /** The other coordinator has ended, or has been silent for too long. */
        record Lost(NodeId other) implements Input {}

        /** A node works for another coordinator under this term. */
        record Outranked(int term) implements Input {}

        record Tick() implements Input {}
    }

    /** What to do. */
    public sealed interface Effect {
        /** Ask all discoverable coordinators whether they are the primary. */
        record Look() implements Effect {}

        /** Replicate this primary's journal and watch it, discarding any earlier journal. */
        record Follow(NodeId leader) implements Effect {}

        /** Become the primary, and continue the journal's answers. */
        record Work(int term) implements Effect {}

        /** Step down, and end all running answers. */
        record Rest() implements Effect {}
    }

    /** How long to search for a primary. */
    static final Duration PATIENCE = Duration.ofSeconds(3);

    private static final long LOOK_NANOS = Duration.ofMillis(300).toNanos();
    private static final long LATER_LOOK_NANOS = Duration.ofSeconds(10).toNanos();
    /** A standby that was seen within this time may still be one. */
    private static final long REMEMBER_NANOS = Duration.ofSeconds(25).toNanos();

    /** This time covers the answers to the last two searches. */
    private static final long LATELY_NANOS = Duration.ofSeconds(2).toNanos();

    private enum State {
        NEW,
        LOOKING,
        FOLLOWING,
        WORKING
    }

    private final NodeId self;
    private final List<Effect> effects = new ArrayList<>();
    private final Map<NodeId, Long> standingBy = new HashMap<>();
    private State state = State.NEW;
    private int term;
    private @Nullable NodeId leader;
    private long patientUntil = Long.MAX_VALUE;
    private long nextLook = Long.MAX_VALUE;

    public Succession(NodeId self) {
        this.self = self;
    }

    public boolean isWorking() {
        return state == State.WORKING;
    }

    /** Returns the primary that this coordinator follows, or null. */
    public @Nullable NodeId leader() {
        return leader;
    }

    /** Returns this coordinator's term as primary, or the latest term that it knows. */
    public int term() {
        return term;
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        switch (input) {
            case Input.Begin(boolean works) -> {
                if (works) {
                    work(nowNanos);
                } else {
                    look(nowNanos);
                }
            }
            case Input.Works(NodeId other, int theirs) -> works(other, theirs, nowNanos);
            case Input.StandsBy(NodeId other) -> {
                standingBy.put(other, nowNanos);
                if (state == State.FOLLOWING && other.equals(leader)) {
                    look(nowNanos); // it works no more
                }
            }
            case Input.Broken() -> {
                if (state == State.FOLLOWING) {
                    nextLook = Math.min(nextLook, nowNanos + LOOK_NANOS);
                }
            }
            case Input.Lost(NodeId other) -> lost(other, nowNanos);
            case Input.Outranked(int theirs) -> {
                if (theirs >= term) {
                    term = theirs;
                    if (state == State.WORKING) {
                        effects.add(new Effect.Rest());
                        look(nowNanos);
                    }
                }
            }
            case Input.Tick() -> {}
        }
        if (state == State.LOOKING && nowNanos >= patientUntil) {
            if (isAnElderThere(nowNanos, LATELY_NANOS)) {
                patientUntil = nowNanos + PATIENCE.toNanos();
            } else {
                work(nowNanos);
            }
        }
        if (nowNanos >= nextLook) {
            effects.add(new Effect.Look());
            nextLook = nowNanos + (state == State.LOOKING ? LOOK_NANOS : LATER_LOOK_NANOS);
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return state == State.LOOKING ? Math.min(patientUntil, nextLook) : nextLook;
    }

    private void works(NodeId other, int theirs, long now) {
        standingBy.remove(other);
        boolean outranks = theirs > term || (theirs == term && (state != State.WORKING || other.compareTo(self) < 0));
        if (state == State.NEW || !outranks) {
            return;
        }
        if (state == State.WORKING) {
            effects.add(new Effect.Rest());
        }
        state = State.FOLLOWING;
        term = theirs;
        leader = other;
        nextLook = now + LATER_LOOK_NANOS;
        effects.add(new Effect.Follow(other));
    }

    private void lost(NodeId other, long now) {
        standingBy.remove(other);
        if (state != State.FOLLOWING || !other.equals(leader)) {
            return;
        }
        if (isAnElderThere(now, REMEMBER_NANOS)) {
            look(now);
        } else {
            work(now);
        }
    }

    /** Among several standbys, the one with the smallest id takes over. */
    private boolean isAnElderThere(long now, long within) {
        return standingBy.entrySet().stream()
                .anyMatch(other -> other.getKey().compareTo(self) < 0 && now - other.getValue() <= within);
    }

    private void look(long now) {
        state = State.LOOKING;
        leader = null;
        patientUntil = now + PATIENCE.toNanos();
        nextLook = now;
    }

    private void work(long now) {
        state = State.WORKING;
        term++;
        leader = null;
        patientUntil = Long.MAX_VALUE;
        nextLook = now + LATER_LOOK_NANOS;
        effects.add(new Effect.Work(term));
    }
}
