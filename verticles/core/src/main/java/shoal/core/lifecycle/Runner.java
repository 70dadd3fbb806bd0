package shoal.core.lifecycle;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

/**
 * How one machine's coordinator of a model is.
 *
 * @param weights the model's pieces root; null until it has found the model
 * @param leader the coordinator that it follows, if it stands by
 * @param busy whether it has requests, from whichever client
 * @param shortage null unless it is stuck for lack of machines
 * @param why what a load waits for, or why it cannot go on, as a sentence without a full stop; empty if it says nothing
 * @param card null until the coordinator has started
 */
public record Runner(
        State state,
        @Nullable Hash256 weights,
        @Nullable NodeId leader,
        boolean busy,
        ModelServingNodes nodes,
        @Nullable MachineShortage shortage,
        String why,
        @Nullable CoordinatorStatus card) {
    private static final int MAX_WHY_CHARACTERS = 300;

    public static final Runner STARTING = withoutModel(State.STARTING, null);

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
        why = Bounds.abridge(why, MAX_WHY_CHARACTERS);
    }

    /** Of a coordinator that has not found its model. */
    public static Runner withoutModel(State state, @Nullable CoordinatorStatus card) {
        return new Runner(state, null, null, false, ModelServingNodes.NONE, null, "", card);
    }
}
