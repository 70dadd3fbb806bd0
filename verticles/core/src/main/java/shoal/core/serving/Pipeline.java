package shoal.core.serving;

import java.util.List;
import java.util.Set;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.StageEntry;

/** The stages of a model, in order: which shard each runs, and on which node. Each pipeline has an epoch of its own. */
public record Pipeline(Epoch epoch, List<Hop> hops) {
    /** One stage. */
    public record Hop(ModelManifest.Shard shard, Contact node, String kernels) {}

    public Pipeline {
        hops = List.copyOf(hops);
    }

    /**
     * The encoding in which a stage sends.
     *
     * @param wanted by the first layer of the receiving stage
     */
    public ActivationType sentBy(int stage, IntFunction<ActivationType> wanted) {
        if (stage + 1 == hops.size()) {
            return ActivationType.F32;
        }
        return wanted.apply(hops.get(stage + 1).shard().layers().first());
    }

    /** The layers after which activations are rounded. Pipelines that differ in these can give different tokens. */
    public List<Integer> roundedAfter(IntFunction<ActivationType> wanted) {
        return IntStream.range(0, hops.size())
                .filter(stage -> sentBy(stage, wanted) != ActivationType.F32)
                .mapToObj(stage -> hops.get(stage).shard().layers().last())
                .toList();
    }

    /** @param stages the arithmetic of each */
    Arithmetic arithmetic(List<Arithmetic> stages, IntFunction<ActivationType> wanted) {
        return Arithmetic.ofPipeline(
                stages, hops.stream().map(hop -> hop.shard().layers()).toList(), roundedAfter(wanted));
    }

    public NodeId node(int stage) {
        return hops.get(stage).node().id();
    }

    Hop hopOf(int layer) {
        for (Hop hop : hops) {
            if (hop.shard().layers().contains(layer)) {
                return hop;
            }
        }
        throw new IllegalArgumentException("no stage has layer " + layer);
    }

    public boolean runsOn(NodeId node) {
        return hops.stream().anyMatch(hop -> hop.node().id().equals(node));
    }

    public Set<NodeId> nodes() {
        return hops.stream().map(hop -> hop.node().id()).collect(Collectors.toUnmodifiableSet());
    }

    /** Which layers a node runs. */
    public Stream<LayerRange> rangesOf(NodeId node) {
        return hops.stream()
                .filter(hop -> hop.node().id().equals(node))
                .map(hop -> hop.shard().layers());
    }

    public List<StageEntry> entries() {
        return hops.stream()
                .map(hop -> new StageEntry(hop.node().id(), hop.shard().layers()))
                .toList();
    }

    @Override
    public String toString() {
        return "epoch " + epoch.number() + ": "
                + hops.stream()
                        .map(hop -> hop.shard().layers() + "@" + hop.node().id().toShortHex())
                        .collect(Collectors.joining(", "));
    }
}
