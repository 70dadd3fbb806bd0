package shoal.core.serving;

import java.util.Map;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import shoal.codec.base.NodeId;
import shoal.core.placement.NodeSpeeds;

/**
 * The settings and services that all pipelines of one engine share.
 *
 * @param term under which the coordinator leads
 * @param sectionPositions as {@link Engine#sectionPositions}
 */
record SharedReplicaContext(
        EngineSettings settings,
        Surroundings world,
        IntSupplier term,
        KvMover mover,
        NodeSpeeds speeds,
        LongSupplier clock,
        Consumer<EngineEffect> out,
        Map<NodeId, Long> sectionPositions) {
    /** The nodes that may compute beside this pipeline. Their probes go into the table on the way. */
    LayerHolders holders(Pipeline answering) {
        LayerHolders all = world.holders(answering);
        all.holders().forEach(holder -> speeds.probed(holder.node().id(), holder.answerSpeed()));
        return all;
    }

    long nowNanos() {
        return clock.getAsLong();
    }

    void tell(RequestState row, RequestEvent event) {
        out.accept(new EngineEffect.Tell(row.id(), event));
    }
}
