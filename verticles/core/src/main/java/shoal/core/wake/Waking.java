package shoal.core.wake;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;

/**
 * Decides which sleeping nodes are woken for waiting requests, and for how long. A loss alone wakes no node, or no
 * machine could ever sleep. The nodes that computed last are woken first, and the others only if that does not help.
 */
public final class Waking implements StateMachine<Waking.Input, Waking.Effect> {
    /** A magic packet may be lost, or come while the machine is still falling asleep. */
    static final Duration REPEAT = Duration.ofSeconds(2);

    static final Duration CALL_ALL_AFTER = Duration.ofSeconds(16);
    public static final Duration PATIENCE = Duration.ofSeconds(60);

    /** After a failed attempt, requests are refused at once for this long: the machine is probably switched off. */
    static final Duration PAUSE = Duration.ofMinutes(2);

    private static final int MAX_NAMED = 4;

    public sealed interface Input {
        /**
         * A request cannot continue.
         *
         * @param asleep the nodes that offered to be woken and do not answer
         * @param computed the nodes that computed when the swarm was last ready
         */
        record Needed(List<NodeId> asleep, Set<NodeId> computed) implements Input {}

        /** The swarm computes again. */
        record Ready() implements Input {}

        record Tick() implements Input {}
    }

    public sealed interface Effect {
        /** Have the node's magic packet sent. */
        record Call(NodeId node) implements Effect {}

        /** This is why requests wait. */
        record Waits(String reason) implements Effect {}

        /** Requests need wait no longer. Each {@link Input.Needed} is followed by one, which may serve several. */
        record Over(boolean isReady) implements Effect {}
    }

    private List<NodeId> called = List.of();
    private List<NodeId> asleep = List.of();
    private long beganNanos;
    private long nextCallNanos = Long.MAX_VALUE;
    private long pausedUntilNanos = Long.MIN_VALUE;

    public boolean isCalling() {
        return nextCallNanos != Long.MAX_VALUE;
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        var effects = new ArrayList<Effect>();
        switch (input) {
            case Input.Needed _ when isCalling() -> {}
            case Input.Needed(List<NodeId> silent, Set<NodeId> computed) -> {
                if (silent.isEmpty() || nowNanos < pausedUntilNanos) {
                    return List.of(new Effect.Over(false));
                }
                asleep = List.copyOf(silent);
                beganNanos = nowNanos;
                nextCallNanos = nowNanos;
                List<NodeId> needed = asleep.stream().filter(computed::contains).toList();
                call(needed.isEmpty() ? asleep : needed, effects);
            }
            case Input.Ready() -> {
                pausedUntilNanos = Long.MIN_VALUE;
                end(true, effects);
            }
            case Input.Tick() -> {}
        }
        if (nowNanos >= nextCallNanos) {
            callAgain(nowNanos, effects);
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return nextCallNanos;
    }

    private void callAgain(long nowNanos, List<Effect> effects) {
        if (nowNanos - beganNanos >= PATIENCE.toNanos()) {
            pausedUntilNanos = nowNanos + PAUSE.toNanos();
            end(false, effects);
            return;
        }
        if (nowNanos - beganNanos >= CALL_ALL_AFTER.toNanos() && called.size() < asleep.size()) {
            call(asleep, effects);
        }
        called.forEach(node -> effects.add(new Effect.Call(node)));
        nextCallNanos = nowNanos + REPEAT.toNanos();
    }

    private void call(List<NodeId> nodes, List<Effect> effects) {
        called = nodes;
        effects.add(new Effect.Waits("the swarm wakes " + (nodes.size() == 1 ? "node " : "the nodes ")
                + nodes.stream().limit(MAX_NAMED).map(NodeId::toShortHex).collect(Collectors.joining(", "))
                + (nodes.size() > MAX_NAMED ? " and " + (nodes.size() - MAX_NAMED) + " more" : "")
                + " by Wake-on-LAN."));
    }

    private void end(boolean isReady, List<Effect> effects) {
        if (isCalling()) {
            nextCallNanos = Long.MAX_VALUE;
            effects.add(new Effect.Over(isReady));
        }
    }
}
