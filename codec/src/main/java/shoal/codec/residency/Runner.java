package shoal.codec.residency;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

/**
 * How one machine's coordinator of a model is.
 *
 * @param weights the model's pieces root; null until it has found the model
 * @param leader the coordinator that it follows, if it stands by
 * @param replica whether it serves alone beside the leader, as only Shoal 0.5 and earlier do
 * @param busy whether it has requests, from whichever client
 * @param nodes those that compute, its pipeline's first. One may be named several times
 * @param candidates of one that is stuck for lack of machines: itself, and the nodes that work. Else empty, except from Shoal 0.5 and earlier
 * @param why what a load waits for, or why it cannot go on, as a sentence without a full stop; empty if it says nothing
 * @param card null from a version that sends none, and until the coordinator has started
 */
public record Runner(
        State state,
        @Nullable Hash256 weights,
        @Nullable NodeId leader,
        boolean replica,
        boolean busy,
        List<NodeId> nodes,
        List<NodeId> candidates,
        String why,
        @Nullable CoordinatorCard card) {
    private static final int MAX_WHY_CHARACTERS = 300;

    public static final Runner STARTING = new Runner(State.STARTING, null, null, false, false, List.of(), List.of());

    /** The one that says most about the model comes first. A state's place is its number on the wire. */
    public enum State {
        READY,
        /** It would fit if other models left. */
        LACKS_ROOM,
        /** It leads, and only a person or another machine can help. */
        STUCK,
        LOADING,
        STANDS_BY,
        STARTING,
        /** It cannot get the model's header. */
        NOT_FOUND;

        boolean leads() {
            return compareTo(STANDS_BY) < 0;
        }

        boolean isTrouble() {
            return this == LACKS_ROOM || this == STUCK || this == NOT_FOUND;
        }
    }

    public Runner {
        nodes = List.copyOf(nodes);
        candidates = List.copyOf(candidates);
        why = Bounds.abridge(why, MAX_WHY_CHARACTERS);
    }

    public Runner(
            State state,
            @Nullable Hash256 weights,
            @Nullable NodeId leader,
            boolean replica,
            boolean busy,
            List<NodeId> nodes,
            List<NodeId> candidates) {
        this(state, weights, leader, replica, busy, nodes, candidates, "", null);
    }

    Runner saying(String words, @Nullable CoordinatorCard told) {
        return new Runner(state, weights, leader, replica, busy, nodes, candidates, words, told);
    }
}
