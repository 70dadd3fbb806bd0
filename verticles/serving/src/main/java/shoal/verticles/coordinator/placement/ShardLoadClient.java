package shoal.verticles.coordinator.placement;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.metainfo.ModelManifest;
import shoal.core.placement.PlacementEffect;
import shoal.core.placement.ShardHolders;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.StartupMilestone;
import shoal.verticles.coordinator.model.ModelFinder;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.NodeCommandClient;
import shoal.verticles.coordinator.nodes.NodeDiscovery;
import shoal.verticles.peer.PeerNetwork;

/** Has nodes load and drop layers, and makes spares ready to take over. */
public final class ShardLoadClient {
    private static final Logger LOG = LoggerFactory.getLogger(ShardLoadClient.class);
    /** In effect none: a node ends a load whose fetch stands still, and the loads of a lost node are failed. */
    private static final Duration LOAD_TIMEOUT = Duration.ofDays(7);

    private static final Duration UNLOAD_TIMEOUT = Duration.ofSeconds(30);
    /** The warm-up is a step that reads all weights, perhaps from a slow disk, and a step may take this long. */
    private static final Duration STAND_BY_TIMEOUT = Duration.ofHours(1);

    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final NodeCommandClient commands;
    private final NodeDiscovery members;
    private final ModelFinder finder;
    private final BooleanSupplier int8Cache;
    private final Map<ShardHolders.Spare, Runnable> firstLayers = new HashMap<>();

    /** The loads that have no answer yet. */
    private final List<Sent> running = new ArrayList<>();

    private record Sent(NodeId node, Command.LoadShard load) {}

    public ShardLoadClient(
            PeerNetwork endpoint,
            CommandBus bus,
            NodeCommandClient commands,
            NodeDiscovery members,
            ModelFinder finder,
            BooleanSupplier int8Cache) {
        this.int8Cache = int8Cache;
        this.finder = finder;
        this.endpoint = endpoint;
        this.bus = bus;
        this.commands = commands;
        this.members = members;
    }

    /** Hears nodes tell of layers that they have already. */
    public void start() {
        bus.onNews(Command.ShardProgress.class, (node, progress) -> {
            if (progress.layersReady() != null && progress.layersReady() > 0) {
                Runnable awaited = firstLayers.remove(new ShardHolders.Spare(node, progress.shardId()));
                if (awaited != null) {
                    awaited.run();
                }
            }
        });
    }

    /**
     * Completes when the layers are ready on the node, however long that takes.
     *
     * @param usable runs when the node has the first of them and can be given work, or never
     */
    public Future<?> load(ServedModel model, PlacementEffect.Load wish, Runnable usable) {
        ModelManifest.Shard file = model.manifest().shardOfLayer(wish.layers().first());
        int shard = model.isUnsplit() ? wish.shard() : file.index();
        NodeId node = wish.node();
        var load = new Command.LoadShard(
                shard,
                model.name(),
                wish.layers(),
                model.fileRoot(file),
                model.fileSize(file),
                finder.linkForNodes(),
                wish.urgency(),
                model.overlays(),
                int8Cache.getAsBoolean());
        bus.tell(
                BusAddresses.MILESTONE,
                new LifecycleMessage.Reached(
                        StartupMilestone.LOAD_SENT,
                        "sent LOAD_SHARD { shard_id: " + shard + " } to " + node.toShortHex()));
        var coming = new ShardHolders.Spare(node, shard);
        firstLayers.put(coming, usable);
        var sent = new Sent(node, load);
        running.add(sent);
        Future<?> loaded = commands.ask(node, load, Result.ShardReady.class, LOAD_TIMEOUT)
                .onComplete(_ -> {
                    firstLayers.remove(coming, usable);
                    running.remove(sent);
                })
                .onSuccess(
                        _ -> LOG.info("shard {} (layers {}) is loaded on {}", shard, wish.layers(), node.toShortHex()));
        List<NodeId> neighbours = wish.neighbours();
        return neighbours == null
                ? loaded
                : loaded.compose(_ ->
                                standBy(model, new PlacementEffect.Introduce(node, shard, wish.layers(), neighbours)))
                        .compose(_ -> members.update(node)) // Auditors are chosen by what they have loaded.
                        .onSuccess(_ -> LOG.info("{} stands by for layers {}", node.toShortHex(), wish.layers()));
    }

    /** Has a node that has layers ready open connections to those that are, or may come to be, next to it. */
    public Future<Result.StandsBy> standBy(ServedModel model, PlacementEffect.Introduce spare) {
        var neighbours = new ArrayList<Contact>();
        neighbours.add(endpoint.contact());
        for (Contact next : members.contacts(spare.neighbours())) {
            if (next != null && !next.id().equals(spare.node()) && neighbours.size() < Command.StandBy.MAX_NEIGHBOURS) {
                neighbours.add(next);
            }
        }
        var ready = new Command.StandBy(spare.shard(), spare.layers(), root(model, spare.layers()), neighbours);
        return commands.ask(spare.node(), ready, Result.StandsBy.class, STAND_BY_TIMEOUT);
    }

    /** Drops layers, or ends their load. */
    public Future<?> unload(ServedModel model, NodeId node, LayerRange layers) {
        Hash256 root = root(model, layers);
        // The command must name the shard id under which the layers were asked for.
        List<Integer> coming = running.stream()
                .filter(sent -> sent.node().equals(node)
                        && root.equals(sent.load().stageHash())
                        && layers.equals(sent.load().layers()))
                .map(sent -> sent.load().shardId())
                .distinct()
                .toList();
        return (coming.isEmpty() ? loadedAs(node, root, layers).map(List::of) : Future.succeededFuture(coming))
                .compose(shards -> Future.join(shards.stream()
                        .map(shard -> commands.ask(
                                node,
                                new Command.UnloadShard(shard, layers, root),
                                Result.ShardDropped.class,
                                UNLOAD_TIMEOUT))
                        .toList()))
                .onSuccess(_ -> LOG.info("layers {} of an older cut are dropped by {}", layers, node.toShortHex()))
                .onFailure(failure -> LOG.debug("{}", failure.getMessage()));
    }

    private Future<Integer> loadedAs(NodeId node, Hash256 root, LayerRange layers) {
        return commands.ask(node, new Command.GetCapabilities(), Result.Capabilities.class, UNLOAD_TIMEOUT)
                .map(told -> told.loaded().stream()
                        .filter(has ->
                                has.piecesRoot().equals(root) && has.layers().equals(layers))
                        .findFirst()
                        .orElseThrow(CommandException::notLoaded)
                        .shardId());
    }

    private static Hash256 root(ServedModel model, LayerRange layers) {
        return model.manifest().shardOfLayer(layers.first()).piecesRoot();
    }
}
