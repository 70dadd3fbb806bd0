package shoal.core.placement;

import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/** The longest context that the nodes have memory for, and when their stages must be set up anew to offer it. */
final class ContextCapacity {
    private final ReconcileContext turn;
    private final NodeRegistry registry;
    private final PipelineRouteState routes;
    private final LayerLoadController layers;

    /** Whether the stages are to be set up anew once no answer runs, and so offer the room that they have now. */
    private boolean rejoinDue;

    /** Whether the stages of the route in use made their offers beside layers that were dropped only afterwards. */
    private boolean offeredBesideOldLayers;

    /** Whether an answer lacks room, and the nodes that compute have not been looked at for spares since. */
    private boolean isOutgrown;

    /** Whether an answer lacks room, and the search for a better placement has not ended since. */
    private boolean awaitsSearch;

    private boolean dropsSpares;

    private PlacementInput.@Nullable Offered offered;

    ContextCapacity(
            ReconcileContext turn, NodeRegistry registry, PipelineRouteState routes, LayerLoadController layers) {
        this.turn = turn;
        this.registry = registry;
        this.routes = routes;
        this.layers = layers;
    }

    void offered(PlacementInput.Offered offer) {
        offered = offer;
    }

    /** A node's own setting, its GPU or another model make it offer clearly less than its memory holds. */
    boolean isBoundByMemory() {
        return offered != null
                && (routes.serving == null
                        || !offered.epoch().equals(routes.serving.epoch())
                        || offeredBesideOldLayers
                                && routes.serving.nodes().stream().anyMatch(layers::isUnloading)
                        || isShort(offered.context() + offered.context() / 8));
    }

    void outgrown() {
        isOutgrown = true;
        awaitsSearch = true;
    }

    /**
     * A search has asked the nodes what they hold. Their stages may have made their offers beside layers that a rival coordinator had
     * ordered. So an answer that lacks room gets a second look.
     */
    void searched() {
        if (awaitsSearch && routes.job == null) {
            awaitsSearch = false;
            isOutgrown = turn.answers() > 0;
            offeredBesideOldLayers |= isOutgrown;
        }
    }

    /** Other models have come or gone. */
    void shareChanged() {
        rejoinDue |= routes.serving != null;
    }

    /** Call it once the unloading of the last route's layers is ordered. */
    void switchedTo(PipelineRoute way) {
        offeredBesideOldLayers = way.nodes().stream().anyMatch(layers::isUnloading);
    }

    /** Returns why the stages of this route are to be set up anew now, or null. Each reason is given once. */
    @Nullable String takeReasonToRejoin(PipelineRoute way) {
        // The planner counts no spares, so it finds no fault with a node whose former layers take the room.
        dropsSpares |= isOutgrown && layers.unloadSparesOn(way);
        isOutgrown = false;
        if (canOfferMore(way)) {
            dropsSpares = false;
            offeredBesideOldLayers = false;
            return "the old layers have made room for a longer context";
        }
        if (rejoinDue && turn.answers() == 0 && registry.leaving().isEmpty()) {
            rejoinDue = false;
            return "their share of the memory, or their KV cache, has changed";
        }
        return null;
    }

    /** Whether the stages are to get their tasks anew once no answer runs. */
    boolean awaitsIdle() {
        return rejoinDue;
    }

    /** This cannot wait for a pause in the answers: requests that fitted before the move are refused until then. */
    private boolean canOfferMore(PipelineRoute way) {
        boolean offeredLess = offeredBesideOldLayers
                && offered != null
                && offered.epoch().equals(way.epoch())
                && offered.context() < layers.inventory().context();
        return (offeredLess || dropsSpares)
                && registry.leaving().isEmpty()
                && way.nodes().stream().noneMatch(layers::isUnloading);
    }

    /** Whether a node that serves holds fewer positions than these. */
    boolean isShort(int positions) {
        List<Holding> stages = routes.serving == null ? List.of() : Holding.stagesOf(routes.serving);
        // A node that pages experts seems to hold none.
        return stages.stream()
                .mapToInt(stage -> contextOf(stage.node(), stages, positions))
                .anyMatch(held -> held > 0 && held < positions);
    }

    /** Whether a move brings paged experts into the memory of more nodes, which is worth a pause. */
    boolean easesPaging(PipelineSetupJob moving, PipelineRoute old) {
        return pages(Holding.stagesOf(old), moving.context)
                && (Set.copyOf(moving.nodes).size() > Set.copyOf(old.nodes()).size()
                        || !pages(Holding.stagesOf(moving.cut, moving.nodes), moving.context));
    }

    boolean pages(List<Holding> stages, int positions) {
        return positions > 0
                && stages.stream()
                        .anyMatch(stage -> registry.memoryBytes(stage.node()) > 0
                                && contextOf(stage.node(), stages, positions) == 0);
    }

    /** Whether a node would offer its new stages a shorter context, because it still computes its old ones. */
    boolean isCramped(PipelineSetupJob moving, PipelineRoute old) {
        List<Holding> next = Holding.stagesOf(moving.cut, moving.nodes);
        // A node counts none of its old layers against a new stage that has some of them too.
        List<Holding> before = Holding.stagesOf(old);
        List<Holding> both = Stream.concat(
                        next.stream(),
                        before.stream().filter(stage -> next.stream().noneMatch(stage::overlaps)))
                .toList();
        return moving.nodes.stream()
                        .anyMatch(node -> contextOf(node, both, moving.context) < contextOf(node, next, moving.context))
                || next.stream()
                        .anyMatch(stage -> !before.contains(stage) && isRefused(stage, next, before, moving.context));
    }

    /** Whether a node would refuse a new stage beside the others. Only the old stages that share layers with this very one count as gone. */
    private boolean isRefused(Holding stage, List<Holding> next, List<Holding> old, int positions) {
        List<Holding> loaded = Stream.concat(next.stream(), old.stream().filter(other -> !stage.overlaps(other)))
                .distinct()
                .toList();
        int least = MemoryAccount.leastContext(positions);
        return contextOf(stage.node(), loaded, least) < contextOf(stage.node(), next, least);
    }

    private int contextOf(NodeId node, List<Holding> stages, int most) {
        return layers.inventory()
                .longestContext(
                        stages.stream().filter(stage -> stage.node().equals(node)), registry.memoryBytes(node), most);
    }
}
