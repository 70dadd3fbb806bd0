package shoal.codec.internal.kept;

import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.NodeId;

/** Gathers the effects of one input, and numbers a replica's calls. */
final class AnswerEffectBuffer {
    private final List<AnswerReplicaEffect> effects = new ArrayList<>();
    private long calls;

    void add(AnswerReplicaEffect effect) {
        effects.add(effect);
    }

    /** Returns the call's number, from 1. */
    long send(NodeId to, AnswerReplicationRequest message) {
        add(new AnswerReplicaEffect.Send(++calls, to, message));
        return calls;
    }

    List<AnswerReplicaEffect> drain() {
        List<AnswerReplicaEffect> all = List.copyOf(effects);
        effects.clear();
        return all;
    }
}
