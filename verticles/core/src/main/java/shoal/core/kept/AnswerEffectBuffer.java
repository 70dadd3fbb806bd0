package shoal.core.kept;

import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.NodeId;

/** Gathers the effects of one input, and numbers a replica's calls. */
final class AnswerEffectBuffer {
    private final List<AnswerCopyEffect> effects = new ArrayList<>();
    private long calls;

    void add(AnswerCopyEffect effect) {
        effects.add(effect);
    }

    /** Returns the call's number, from 1. */
    long send(NodeId to, AnswerReplicationRequest message) {
        add(new AnswerCopyEffect.Send(++calls, to, message));
        return calls;
    }

    List<AnswerCopyEffect> drain() {
        List<AnswerCopyEffect> all = List.copyOf(effects);
        effects.clear();
        return all;
    }
}
