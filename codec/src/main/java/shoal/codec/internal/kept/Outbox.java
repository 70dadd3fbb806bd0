package shoal.codec.internal.kept;

import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.NodeId;

/** Gathers the effects of one input, and numbers a replica's calls. */
final class Outbox {
    private final List<ReplicaEffect> effects = new ArrayList<>();
    private long calls;

    void add(ReplicaEffect effect) {
        effects.add(effect);
    }

    /** Returns the call's number, from 1. */
    long send(NodeId to, CopyMessage message) {
        add(new ReplicaEffect.Send(++calls, to, message));
        return calls;
    }

    List<ReplicaEffect> drain() {
        List<ReplicaEffect> all = List.copyOf(effects);
        effects.clear();
        return all;
    }
}
