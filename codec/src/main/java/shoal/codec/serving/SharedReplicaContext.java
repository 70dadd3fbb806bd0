package shoal.codec.serving;

import java.util.Map;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import shoal.codec.base.NodeId;
import shoal.codec.internal.serving.KvMover;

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
        LongSupplier clock,
        Consumer<EngineEffect> out,
        Map<NodeId, Long> sectionPositions) {
    long nowNanos() {
        return clock.getAsLong();
    }

    void tell(RequestState row, RequestEvent event) {
        out.accept(new EngineEffect.Tell(row.id(), event));
    }
}
