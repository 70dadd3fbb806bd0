package shoal.core.failover;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;
import shoal.codec.wire.LeaseClaim;
import shoal.codec.wire.LivenessFrame;
import shoal.core.member.ControlPlane;

/**
 * Decides, from one coordinator's view, which of a model's coordinators is the primary. A household has no majority to rely on, since a
 * swarm of two must survive either. So the nodes are the witnesses: each backs one primary for as long as it hears from it, and tells
 * every coordinator which.
 *
 * <ul>
 *   <li>A standby takes over only when it has lost the primary, and so has every node that it can reach.
 *   <li>During a partition each side may have a primary, with its own nodes. When they meet, the one with more nodes stays. Of equals,
 *       one that has a pipeline and has not just woken stays, and then the one that has led longer.
 *   <li>Terms only fence: a node refuses the work of a term that is older than one that it has seen. A primary that the nodes back
 *       raises its term above any that it hears of, so a later term alone deposes nobody.
 * </ul>
 */
public final class LeaderElection implements StateMachine<LeaderElection.Input, LeaderElection.Effect> {
    private static final int MOST_POLLED = 5;

    /** What can happen. */
    public sealed interface Input {
        /** @param works whether to work without looking for others first */
        record Begin(boolean works) implements Input {}

        /** Another coordinator is the model's primary, and accepts followers. */
        record Works(NodeId other, int term) implements Input {}

        /**
         * Another coordinator  is a primary beside this one.
         *
         * @param hasPipeline whether this one has
         */
        record Rival(NodeId other, boolean hasPipeline) implements Input {}

        /** Another coordinator stands by for the model. */
        record StandsBy(NodeId other) implements Input {}

        /** The primary's journal stream has broken. */
        record Broken() implements Input {}

        /** A coordinator or a node has ended, or has been silent for too long. */
        record Lost(NodeId other) implements Input {}

        /** A node works for another coordinator under this term. */
        record Outranked(int term) implements Input {}

        /** The other coordinator's process has ended, which is more than silence. */
        record Ended(NodeId other) implements Input {}

        /** A node is there. It counts until it is {@link Lost}. */
        record Found(NodeId node) implements Input {}

        /** @param lease whom the node backs */
        record Reported(NodeId node, LivenessFrame.Lease lease) implements Input {}

        /** This machine has slept, which its monotonic clock may not show. */
        record Woke() implements Input {}

        record Tick() implements Input {}
    }

    /** What to do. */
    public sealed interface Effect {
        /** Ask all discoverable coordinators whether they are the primary. */
        record Look() implements Effect {}

        /** Replicate this primary's journal and watch it, discarding any earlier journal. */
        record Follow(NodeId leader) implements Effect {}

        /** Become the primary, or go on as the primary under a later term. */
        record Work(int term) implements Effect {}

        /** Step down, and end all running answers. */
        record Rest() implements Effect {}
    }

    /** How long to search for a primary. */
    static final Duration PATIENCE = Duration.ofSeconds(3);

    /** Two heartbeats of a node that computes nothing. */
    private static final Duration LEASE = Duration.ofSeconds(2);

    /** Three heartbeats of a node that computes. A refused connection can lie, as when the address has passed to another machine. */
    private static final Duration LEASE_AFTER_DEATH = Duration.ofMillis(300);

    private static final long LOOK_NANOS = Duration.ofMillis(300).toNanos();
    private static final long LATER_LOOK_NANOS = Duration.ofSeconds(10).toNanos();

    /** A standby that was seen within this time may still be one. */
    private static final long REMEMBER_NANOS = Duration.ofSeconds(25).toNanos();

    /** Standbys take over in the order of their ids, so far apart that each hears of the one before. */
    private static final long TURN_NANOS = Duration.ofMillis(300).toNanos();

    private static final int MOST_TURNS = 3;
    private static final long PULSE_NANOS = Duration.ofSeconds(1).toNanos();

    /** A process that has not run for so long has slept. */
    private static final long SLEEP_NANOS = Duration.ofSeconds(4).toNanos();

    /** Connections that were dropped meanwhile are made anew within this time after a sleep. */
    private static final long DROWSY_NANOS = Duration.ofSeconds(15).toNanos();

    /** A higher term from a peer is not believed. */
    private static final int MAX_TERM = 1 << 30;

    private static final long NEVER = Long.MAX_VALUE;

    private enum State {
        NEW,
        LOOKING,
        FOLLOWING,
        WORKING
    }

    /**
     * A node's last word.
     *
     * @param fresh whether it came since this coordinator began to look or to work
     * @param lease null until it has answered
     */
    private record Witness(boolean fresh, LivenessFrame.@Nullable Lease lease) {}

    /** A primary, as the nodes describe it. The strongest comes first. */
    private record Contender(NodeId id, long backers, boolean settled, int seniority) {
        static final Comparator<Contender> STRONGEST = Comparator.comparingLong((Contender each) -> -each.backers())
                .thenComparing(each -> !each.settled())
                .thenComparingInt(Contender::seniority)
                .thenComparing(Contender::id);
    }

    private final NodeId self;
    private final List<Effect> effects = new ArrayList<>();
    private final Map<NodeId, Long> standingBy = new HashMap<>();
    private final Map<NodeId, Witness> witnesses = new LinkedHashMap<>();

    /** How often in a row each other coordinator was found to be a primary too. */
    private final Map<NodeId, Integer> rivalries = new HashMap<>();

    private State state = State.NEW;
    private int term;
    private int seniority;
    private @Nullable NodeId leader;
    private @Nullable NodeId lastLeader;
    private @Nullable NodeId dead;

    /** The primary that this one has just stepped down for. */
    private @Nullable NodeId stronger;

    private long deadUntil;
    private long patientUntil = NEVER;
    private long takeOverAt = NEVER;
    private long nextLook = NEVER;
    private long workingSince;
    private long unsettledUntil;
    private long drowsyUntil;
    private long lastNanos;

    public LeaderElection(NodeId self) {
        this.self = self;
    }

    /** How long a node stays with a primary that it does not hear. */
    public static Duration lease(boolean hasEnded) {
        return hasEnded ? LEASE_AFTER_DEATH : LEASE;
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

    /** Returns what the nodes are told with each heartbeat; null unless this is the primary. */
    public @Nullable LeaseClaim claim(boolean hasPipeline, long nowNanos) {
        boolean isAwake = nowNanos >= unsettledUntil && !hasSlept(nowNanos);
        return isWorking()
                ? new LeaseClaim(term, seniority, hasPipeline && isAwake, nowNanos < deadUntil ? dead : null)
                : null;
    }

    /** Whether this is the primary, and may give the node work. */
    public boolean mayUse(NodeId node) {
        Witness witness = witnesses.get(node);
        return isWorking() && witness != null && witness.fresh() && self.equals(holder(witness));
    }

    /** Whether this is the primary, and a node holds its lease. */
    public boolean isBacked() {
        return isWorking()
                && witnesses.values().stream().anyMatch(witness -> witness.fresh() && self.equals(holder(witness)));
    }

    /** Whether this is the primary, and every node has answered its claim or has had the time to. */
    public boolean isConfirmed(long nowNanos) {
        return isWorking()
                && (nowNanos - workingSince >= LEASE.toNanos()
                        || witnesses.values().stream().allMatch(witness -> witness.fresh() && holder(witness) != null));
    }

    /** Returns the nodes on whose next word a decision waits. Of many that still back another it names a few, and the next when those yield. */
    public Set<NodeId> awaited(long nowNanos) {
        return awaited(nowNanos, ControlPlane.isLarge(witnesses.size()));
    }

    /** The same, for a coordinator that knows the swarm's size. */
    public Set<NodeId> awaited(long nowNanos, boolean isLarge) {
        boolean decides = isWorking() || state == State.LOOKING && nowNanos >= patientUntil;
        var awaited = new HashSet<NodeId>();
        int polled = 0;
        for (Map.Entry<NodeId, Witness> each : decides ? witnesses.entrySet() : Set.<Map.Entry<NodeId, Witness>>of()) {
            Witness witness = each.getValue();
            boolean holdsUp = isWorking() || holder(witness) != null || !isLarge;
            if (!mayUse(each.getKey()) && (!witness.fresh() || holdsUp && polled++ < MOST_POLLED)) {
                awaited.add(each.getKey());
            }
        }
        return awaited;
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        if (hasSlept(nowNanos) || input instanceof Input.Woke) {
            unsettledUntil = nowNanos + DROWSY_NANOS;
            drowsyUntil = unsettledUntil;
        }
        lastNanos = nowNanos;
        switch (input) {
            case Input.Begin(boolean works) -> {
                unsettledUntil = nowNanos + DROWSY_NANOS;
                if (works) {
                    work();
                } else {
                    look(PATIENCE);
                }
            }
            case Input.Works(NodeId other, int theirs) -> works(other, Math.min(theirs, MAX_TERM));
            case Input.Rival(NodeId other, boolean hasPipeline) -> rival(other, hasPipeline);
            case Input.StandsBy(NodeId other) -> {
                rivalries.remove(other);
                standingBy.put(other, nowNanos);
                if (other.equals(leader)) {
                    look(PATIENCE); // It works no more.
                } else if (other.equals(stronger)) {
                    patientUntil = Math.min(patientUntil, nowNanos); // Each has stepped down for the other.
                }
            }
            case Input.Broken() -> {
                if (state == State.FOLLOWING) {
                    nextLook = Math.min(nextLook, nowNanos + LOOK_NANOS);
                }
            }
            case Input.Lost(NodeId other) -> lost(other);
            case Input.Ended(NodeId other) -> {
                if (other.equals(lastLeader) && state != State.WORKING) {
                    dead = other;
                    deadUntil = nowNanos + LEASE.toNanos() + MOST_TURNS * TURN_NANOS;
                    drowsyUntil = nowNanos;
                }
                lost(other);
            }
            case Input.Outranked(int theirs) -> outranked(Math.min(theirs, MAX_TERM));
            case Input.Found(NodeId node) -> witnesses.putIfAbsent(node, new Witness(false, null));
            case Input.Reported(NodeId node, LivenessFrame.Lease lease) ->
                witnesses.put(node, new Witness(true, lease));
            case Input.Woke(), Input.Tick() -> {}
        }
        if (state == State.LOOKING) {
            considerTakingOver();
        } else if (state == State.WORKING) {
            contend();
        }
        if (nowNanos >= nextLook) {
            effects.add(new Effect.Look());
            nextLook = nowNanos + (state == State.LOOKING ? LOOK_NANOS : LATER_LOOK_NANOS);
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        long deadline = Math.min(nextLook, witnesses.isEmpty() ? NEVER : lastNanos + PULSE_NANOS);
        return state == State.LOOKING
                ? Math.min(deadline, patientUntil > lastNanos ? patientUntil : takeOverAt)
                : deadline;
    }

    private boolean hasSlept(long nowNanos) {
        return !witnesses.isEmpty() && nowNanos - lastNanos > SLEEP_NANOS;
    }

    /** The primary that the node has heard within its lease, or null. */
    private @Nullable NodeId holder(Witness witness) {
        LivenessFrame.Lease lease = witness.lease();
        NodeId holder = lease == null ? null : lease.holder();
        return lease != null
                        && holder != null
                        && lease.silenceMillis()
                                < lease(holder.equals(dead) && lastNanos < deadUntil)
                                        .toMillis()
                ? holder
                : null;
    }

    private Stream<NodeId> holders() {
        return witnesses.values().stream().flatMap(witness -> Stream.ofNullable(holder(witness)));
    }

    private void works(NodeId other, int theirs) {
        standingBy.remove(other);
        boolean outranks = theirs > term || theirs == term && (state != State.WORKING || other.compareTo(self) < 0);
        if (state == State.WORKING) {
            if (!outranks || keepsTheLead(theirs)) {
                return;
            }
            effects.add(new Effect.Rest());
        } else {
            List<NodeId> backed =
                    holders().filter(holder -> !holder.equals(self)).toList();
            if (state == State.NEW || !(backed.isEmpty() ? outranks : backed.contains(other))) {
                return;
            }
        }
        state = State.FOLLOWING;
        term = Math.max(term, theirs);
        leader = other;
        lastLeader = other;
        stronger = null;
        nextLook = lastNanos + LATER_LOOK_NANOS;
        effects.add(new Effect.Follow(other));
    }

    /** The nodes decide within seconds, unless the two count different nodes, as when one of them has banned a node. */
    private void rival(NodeId other, boolean hasPipeline) {
        int times = rivalries.merge(other, 1, Integer::sum);
        if (state == State.WORKING && (hasPipeline ? times >= 3 && other.compareTo(self) < 0 : times >= 2)) {
            rest();
        }
    }

    private void outranked(int theirs) {
        if (theirs >= term && !keepsTheLead(theirs)) {
            term = theirs;
            if (state == State.WORKING) {
                rest();
            }
        }
    }

    /**
     * A primary that has just started or woken may be backed although another leads by right, so it yields unless the
     * nodes compare the two.
     */
    private boolean keepsTheLead(int theirs) {
        boolean keeps = isBacked() && (lastNanos >= unsettledUntil || lastNanos >= drowsyUntil && hasKnownRival());
        if (keeps) {
            raiseTerm(theirs);
        }
        return keeps;
    }

    private boolean hasKnownRival() {
        return !rivalries.isEmpty() || holders().anyMatch(holder -> !holder.equals(self));
    }

    private void raiseTerm(int above) {
        term = above + 1;
        effects.add(new Effect.Work(term));
    }

    private void lost(NodeId other) {
        standingBy.remove(other);
        rivalries.remove(other);
        witnesses.remove(other);
        if (other.equals(leader)) {
            look(Duration.ofNanos(Math.max(0, drowsyUntil - lastNanos)));
        }
    }

    private void considerTakingOver() {
        if (lastNanos < patientUntil) {
            return;
        }
        if (!witnesses.values().stream().allMatch(Witness::fresh)
                || holders().anyMatch(holder -> !holder.equals(self))) {
            takeOverAt = NEVER;
            return;
        }
        long elders = standingBy.entrySet().stream()
                .filter(other -> other.getKey().compareTo(self) < 0 && lastNanos - other.getValue() <= REMEMBER_NANOS)
                .count();
        takeOverAt = Math.min(takeOverAt, lastNanos + Math.min(elders, MOST_TURNS) * TURN_NANOS);
        if (lastNanos >= takeOverAt) {
            work();
        }
    }

    private void contend() {
        int fence = fence(witness -> witness.fresh() && self.equals(holder(witness)));
        if (fence >= term) {
            raiseTerm(fence);
        }
        if (hasRival() && isConfirmed(lastNanos)) {
            Map<NodeId, Long> backers = holders().collect(Collectors.groupingBy(id -> id, Collectors.counting()));
            Contender strongest = witnesses.values().stream()
                    .flatMap(witness -> Stream.ofNullable(contender(witness, backers)))
                    .min(Contender.STRONGEST)
                    .orElseThrow();
            if (!strongest.id().equals(self)) {
                rest();
                stronger = strongest.id();
            }
        }
    }

    private @Nullable Contender contender(Witness witness, Map<NodeId, Long> backers) {
        NodeId holder = holder(witness);
        LivenessFrame.Lease lease = witness.lease();
        return holder == null || lease == null
                ? null
                : new Contender(holder, backers.getOrDefault(holder, 0L), lease.settled(), lease.seniority());
    }

    private int fence(Predicate<Witness> counts) {
        int fence = 0;
        for (Witness witness : witnesses.values()) {
            if (witness.lease() instanceof LivenessFrame.Lease lease && lease.fence() > fence && counts.test(witness)) {
                fence = lease.fence();
            }
        }
        return Math.min(MAX_TERM - 1, fence);
    }

    private boolean hasRival() {
        for (Witness witness : witnesses.values()) {
            if (holder(witness) instanceof NodeId holder && !holder.equals(self)) {
                return true;
            }
        }
        return false;
    }

    private void rest() {
        effects.add(new Effect.Rest());
        look(PATIENCE);
    }

    private void look(Duration patience) {
        enter(State.LOOKING);
        patientUntil = lastNanos + patience.toNanos();
        nextLook = lastNanos;
    }

    private void work() {
        enter(State.WORKING);
        term = Math.max(term, fence(_ -> true)) + 1;
        seniority = term;
        workingSince = lastNanos;
        nextLook = lastNanos + LATER_LOOK_NANOS;
        effects.add(new Effect.Work(term));
    }

    private void enter(State next) {
        state = next;
        leader = null;
        stronger = null;
        takeOverAt = NEVER;
        rivalries.clear();
        witnesses.replaceAll((_, witness) -> new Witness(false, witness.lease()));
    }
}
