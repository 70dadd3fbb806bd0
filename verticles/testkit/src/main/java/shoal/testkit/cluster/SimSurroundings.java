package shoal.testkit.cluster;

import java.util.List;
import java.util.function.Function;
import java.util.stream.IntStream;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.wire.ActivationType;
import shoal.core.placement.PipelineRoute;
import shoal.core.serving.Pipeline;
import shoal.core.serving.Surroundings;

/** What is the same around every simulated engine: a model without files or text, whose rows travel unrounded. */
public abstract class SimSurroundings implements Surroundings {
    protected static Pipeline pipeline(PipelineRoute route, Function<NodeId, Contact> contacts) {
        return new Pipeline(
                route.epoch(),
                IntStream.range(0, route.cut().size())
                        .mapToObj(stage -> new Pipeline.Hop(
                                new ModelManifest.Shard(
                                        stage,
                                        "hash.gguf",
                                        route.cut().get(stage),
                                        Hash256.ZERO,
                                        new InfoHash(Hash256.ZERO),
                                        1),
                                contacts.apply(route.nodes().get(stage)),
                                "simulated"))
                        .toList());
    }

    @Override
    public ActivationType activations(int layer) {
        return ActivationType.F32;
    }

    @Override
    public int rowWidth(int layer) {
        return 2;
    }

    @Override
    public String text(List<Integer> tokens) {
        return "";
    }

    @Override
    public List<NodeId> lenders() {
        return List.of();
    }

    @Override
    public String cpuOrder() {
        return Scenario.Host.USUAL_ORDER;
    }
}
