package shoal.verticles.coordinator.placement;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.core.placement.LikeSpeeds;
import shoal.core.serving.LayerHolders;
import shoal.core.serving.Pipeline;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.KvCacheTypeSelector;
import shoal.verticles.coordinator.model.ServedModel;

/** Finds the nodes that could prefill a model's prompts, in their reports. One event loop. */
public final class PrefillNodeFinder {
    private final ServedModel model;
    private final Profile profile;
    private final KvCacheTypeSelector choice;
    private final Supplier<Map<NodeId, LikeSpeeds.Settled>> loneSpeeds;
    private final CacheShape cache;
    private final Set<Integer> bound;

    public PrefillNodeFinder(
            ServedModel model,
            Profile profile,
            KvCacheTypeSelector choice,
            Supplier<Map<NodeId, LikeSpeeds.Settled>> loneSpeeds) {
        this.choice = choice;
        this.loneSpeeds = loneSpeeds;
        this.model = model;
        this.profile = profile;
        cache = model.layout().cache(model.config().allLayers(), CacheType.F16);
        int layers = cache.layers();
        Set<Integer> starts = model.starts();
        bound = IntStream.range(1, layers)
                .filter(layer -> !starts.contains(layer)
                        || !model.layout()
                                .cache(new LayerRange(layer, layers - 1), cache.type())
                                .equals(cache.slice(layer, layers - layer)))
                .boxed()
                .collect(Collectors.toSet());
    }

    /** A machine on battery or in use prefills only where it is a stage anyway. */
    public LayerHolders among(Collection<Result.Capabilities> nodes, Pipeline answering) {
        Map<NodeId, LikeSpeeds.Settled> speeds = loneSpeeds.get();
        var holders = new ArrayList<LayerHolders.Holder>();
        for (Result.Capabilities node : nodes) {
            boolean answers = answering.runsOn(node.node());
            if (profile.coordinator().trusts(node.node()) && (answers || !node.standsBack())) {
                double speed = speeds.get(node.node()) instanceof LikeSpeeds.Settled known ? known.bytesPerSecond() : 0;
                Stream.concat(
                                answering.rangesOf(node.node()),
                                PlacementService.member(model, node, "", false).loaded().stream())
                        .distinct()
                        .forEach(layers -> holders.add(new LayerHolders.Holder(node.contact(), layers, speed)));
            }
        }
        CacheShape shape = cache.withType(choice.format(model));
        return new LayerHolders(
                holders,
                (double) shape.bytesPerPosition() / shape.layers(),
                (double) shape.snapshotBytes() / shape.layers(),
                bound);
    }
}
