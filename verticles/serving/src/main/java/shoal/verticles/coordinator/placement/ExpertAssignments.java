package shoal.verticles.coordinator.placement;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertShare;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.NodeCommandClient;

/** Tells each node that can page what it does with a mixture's experts, whenever that changes. One event loop. */
public final class ExpertAssignments {
    private static final Logger LOG = LoggerFactory.getLogger(ExpertAssignments.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(5);

    private final NodeCommandClient commands;
    private final List<NodeId> privateNodes;
    private final Map<NodeId, List<Command.ShareExperts>> told = new HashMap<>();

    public ExpertAssignments(NodeCommandClient commands, Profile profile) {
        this.commands = commands;
        privateNodes = List.copyOf(profile.coordinator().privateNodeIds());
    }

    /** Completes when the nodes have answered, and never fails: a node without orders only waits for its own disk. */
    public Future<?> tell(
            ServedModel model,
            Collection<Result.Capabilities> nodes,
            Collection<NodeId> computing,
            Map<NodeId, ExpertShare> shares) {
        var asked = new ArrayList<Future<?>>();
        for (Result.Capabilities node : model.isMixture() ? nodes : List.<Result.Capabilities>of()) {
            List<Command.ShareExperts> orders =
                    orders(model, shares.getOrDefault(node.node(), ExpertShare.NONE), computing.contains(node.node()));
            if (node.paging() != null && !orders.equals(told.put(node.node(), orders))) {
                if (shares.containsKey(node.node())) {
                    LOG.info(
                            "node {} holds experts {} of each layer",
                            node.node().toShortHex(),
                            shares.get(node.node()));
                }
                orders.forEach(order -> asked.add(commands.ask(node.node(), order, Result.ExpertsShared.class, TIMEOUT)
                        .onFailure(failure -> {
                            LOG.debug("{}", failure.getMessage());
                            forget(node.node());
                        })));
            }
        }
        return Future.join(asked).otherwiseEmpty();
    }

    /** The node is gone, or has started anew. */
    public void forget(NodeId node) {
        told.remove(node);
    }

    /** Whether the node's memory is for experts, so that it is given no spare layers. */
    public boolean isHolder(ServedModel model, Result.Capabilities node) {
        return model.isMixture() && node.paging() != null && node.paging().isHolder()
                || told.getOrDefault(node.node(), List.of()).stream()
                        .anyMatch(order -> !order.share().isEmpty());
    }

    private List<Command.ShareExperts> orders(ServedModel model, ExpertShare share, boolean computes) {
        List<Integer> privateLayers = IntStream.range(
                        0, privateNodes.isEmpty() ? 0 : model.config().layers())
                .filter(layer -> model.layout().seesTokens(new LayerRange(layer, layer)))
                .boxed()
                .toList();
        return model.manifest().shards().stream()
                .map(shard -> new Command.ShareExperts(
                        model.fileRoot(shard),
                        model.isUnsplit() ? model.name() : "shard-" + shard.index() + ".gguf",
                        model.fileSize(shard),
                        share,
                        computes,
                        privateLayers,
                        privateNodes))
                .distinct()
                .toList();
    }
}
