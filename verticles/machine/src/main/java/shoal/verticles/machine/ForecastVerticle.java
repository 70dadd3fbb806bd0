package shoal.verticles.machine;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.gguf.GgmlType;
import shoal.codec.wire.FileEntry;
import shoal.core.lifecycle.ClusterState;
import shoal.core.models.ModelFacts;
import shoal.core.models.SwarmModel;
import shoal.core.placement.MixturePlanner;
import shoal.core.placement.PlacementPlanner;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.coordinator.model.KvCacheTypeSelector;
import shoal.verticles.coordinator.model.ModelFinder;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.NodeCommandClient;
import shoal.verticles.coordinator.placement.PlacementService;
import shoal.verticles.forecast.ModelRequirements;
import shoal.verticles.launcher.CoordinatorConfig;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.PeerNetwork;

/** Answers {@link BusAddresses#FORECAST} by planning as the model's coordinator will, without starting one. One event loop. */
final class ForecastVerticle extends VerticleBase {
    private final PeerNetwork peers;
    private final CommandBus bus;
    private final LocalSwarmRecords book;
    private final ModelLoadingVerticle.Coordinations coordinations;
    private final NodeCommandClient commands;
    private final MemberNodes members;

    /** By the models' digests, so that each header is read once. */
    private final Map<String, Future<ModelRequirements>> needs = new HashMap<>();

    ForecastVerticle(
            PeerNetwork peers,
            CommandBus bus,
            LocalSwarmRecords book,
            ModelLoadingVerticle.Coordinations coordinations) {
        this.peers = peers;
        this.bus = bus;
        this.book = book;
        this.coordinations = coordinations;
        commands = new NodeCommandClient(bus, peers.nodeId());
        members = new MemberNodes(book, commands);
    }

    @Override
    public Future<?> start() {
        bus.answerLocally(BusAddresses.FORECAST, this::forecast);
        bus.answerLocally(
                BusAddresses.LONGEST_CONTEXT,
                file -> bus.clusterState(false)
                        .compose(swarm -> longestContext(
                                swarm, swarm.inventory().model(file).orElseThrow())));
        return Future.succeededFuture();
    }

    private Future<Map<NodeId, List<LayerRange>>> forecast(Hash256 root) {
        // A model that is kept loaded has its layers from its coordinator.
        SwarmModel listed = book.models().all().stream()
                .filter(model -> !model.kept()
                        && model.weights() instanceof FileEntry file
                        && file.piecesRoot().equals(root))
                .findFirst()
                .orElse(null);
        if (listed == null) {
            return Future.succeededFuture(Map.of());
        }
        Future<List<Result.Capabilities>> nodes = members.ask();
        return coordination(listed)
                .compose(wish -> find(wish).compose(model -> nodes.compose(all -> place(wish, model, all))));
    }

    private Future<CoordinatorConfig> coordination(SwarmModel listed) {
        return vertx.executeBlocking(() -> coordinations.of(listed), false);
    }

    private Future<ServedModel> find(CoordinatorConfig wish) {
        return new ModelFinder(vertx, peers, bus, wish.profile(), wish.preset(), wish.origin()).find();
    }

    private Future<Integer> longestContext(ClusterState swarm, SwarmModel listed) {
        ModelFacts facts = Objects.requireNonNull(listed.facts());
        List<Long> memory = swarm.machines().values().stream()
                .filter(seen -> seen.presence() == ClusterState.Presence.ON)
                .map(seen -> seen.disk().memoryBytes())
                .toList();
        return coordination(listed).compose(wish -> {
            int chosen = wish.profile().compute().contextLength();
            int most = chosen == 0 ? facts.contextLength() : Math.min(chosen, facts.contextLength());
            // No cache is larger than keys and values of the model's full width in F32, so this needs no header.
            if (memory.stream()
                    .anyMatch(bytes ->
                            bytes >= facts.sizeBytes() + 2L * Float.BYTES * facts.hidden() * facts.layers() * most)) {
                return Future.succeededFuture(most);
            }
            needs.values().removeIf(Future::failed);
            return needs.computeIfAbsent(
                            facts.digest(),
                            _ -> find(wish)
                                    .compose(model -> members.ask()
                                            .map(all -> new ModelRequirements(
                                                    model.finestParts(),
                                                    placer(wish, model, all)
                                                            .parts(model)
                                                            .cuts(),
                                                    false,
                                                    0,
                                                    GgmlType.F32))))
                    .compose(model -> vertx.executeBlocking(() -> model.longestContext(memory, most), false));
        });
    }

    private PlacementService placer(CoordinatorConfig wish, ServedModel model, List<Result.Capabilities> nodes) {
        KvCacheTypeSelector cache = members.cacheChoice(wish.profile().compute().cache(), nodes);
        cache.review(model);
        return new PlacementService(vertx, peers, bus, commands, wish.profile(), cache, () -> null);
    }

    private Future<Map<NodeId, List<LayerRange>>> place(
            CoordinatorConfig wish, ServedModel model, List<Result.Capabilities> all) {
        Hash256 root = model.manifest().modelRoot();
        if (all.stream()
                .flatMap(node -> node.loaded().stream())
                .anyMatch(has -> has.piecesRoot().equals(root))) {
            return Future.succeededFuture(Map.of());
        }
        List<Result.Capabilities> able =
                all.stream().filter(node -> model.whyUnfit(node).isEmpty()).toList();
        PlacementService placer = placer(wish, model, all);
        int sequences = Objects.requireNonNullElse(wish.profile().coordinator().placedForOrNull(), 1);
        return placer.plan(model, able, sequences, false, false)
                // Other models make room when it is asked for.
                .recover(failure -> failure instanceof PlacementPlanner.NoPlacementException
                        ? placer.plan(
                                model,
                                able.stream().map(Result.Capabilities::emptied).toList(),
                                sequences,
                                false,
                                false)
                        : Future.failedFuture(failure))
                .map(ForecastVerticle::stages)
                .recover(failure -> failure instanceof PlacementPlanner.NoPlacementException
                        ? Future.succeededFuture(Map.of())
                        : Future.failedFuture(failure));
    }

    /** Experts that are paged are fetched as they are used. */
    private static Map<NodeId, List<LayerRange>> stages(PlacementService.Planned planned) {
        var stages = new HashMap<NodeId, List<LayerRange>>();
        boolean byLayers =
                planned.mixture() == null || planned.mixture().chosen().kind() == MixturePlanner.Kind.LAYERS;
        List<LayerRange> cut = byLayers ? planned.model().shardRanges() : List.of();
        for (int stage = 0; stage < cut.size(); stage++) {
            stages.computeIfAbsent(planned.computing().get(stage), _ -> new ArrayList<>())
                    .add(cut.get(stage));
        }
        return stages;
    }
}
