package shoal.verticles.coordinator.groups;

import io.vertx.core.Future;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.codec.base.Contact;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.group.Assignment;
import shoal.codec.group.GroupMessage;
import shoal.codec.metainfo.ModelManifest;
import shoal.core.group.ChoiceReport;
import shoal.core.group.Distances;
import shoal.core.group.GroupExperience;
import shoal.core.group.GroupPlan;
import shoal.core.group.GroupPlan.StageGroup;
import shoal.core.group.GroupPlanner;
import shoal.core.group.GroupQuestion;
import shoal.core.placement.LinkTimes;
import shoal.core.placement.NodeSpeeds;
import shoal.core.placement.PlacementPlanner;
import shoal.core.serving.Pipeline;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.NodeDiscovery;
import shoal.verticles.coordinator.placement.ExpertAssignments;
import shoal.verticles.coordinator.placement.PlacementService;
import shoal.verticles.peer.PeerNetwork;

/** Gathers what is known of the nodes, and puts it to {@link GroupPlanner} on a worker. One event loop. */
public final class TensorParallelPlanning {
    private final PeerNetwork endpoint;
    private final Profile profile;
    private final NodeDiscovery members;
    private final ExpertAssignments experts;
    private final PlacementService placing;
    private final LinkProber surveys;
    private final BooleanSupplier answering;
    private final Function<NodeId, String> occupation;
    private final GroupExperience experience = new GroupExperience();

    /** As measured before the running groups were formed, since their times are not their leaders' own. */
    private double promptSpeedup = NodeSpeeds.ASSUMED_PROMPT_SPEEDUP;

    /**
     * A pipeline to choose groups for.
     *
     * @param leaders the node of each range of the cut
     */
    public record Layout(ServedModel model, List<LayerRange> cut, List<NodeId> leaders, int sequences) {
        public static Layout of(ServedModel model, Pipeline pipeline, int sequences) {
            return new Layout(
                    model,
                    pipeline.hops().stream().map(hop -> hop.shard().layers()).toList(),
                    pipeline.hops().stream().map(hop -> hop.node().id()).toList(),
                    sequences);
        }
    }

    /**
     * @param answering whether the model has requests; no link's rate is measured then
     * @param occupation as {@link shoal.core.placement.PlacementReconciler#occupation}
     */
    public TensorParallelPlanning(
            PeerNetwork endpoint,
            PlacementService placing,
            Profile profile,
            NodeDiscovery members,
            ExpertAssignments experts,
            LinkBandwidthCache links,
            BooleanSupplier answering,
            Function<NodeId, String> occupation) {
        this.occupation = occupation;
        this.answering = answering;
        this.endpoint = endpoint;
        this.profile = profile;
        this.members = members;
        this.experts = experts;
        this.placing = placing;
        surveys = new LinkProber(endpoint, members, links);
    }

    private boolean isForced() {
        return profile.coordinator().groups().equals("always");
    }

    boolean isLarge() {
        return placing.isLarge();
    }

    boolean isOff() {
        return profile.coordinator().groups().equals("never");
    }

    /** @param reports of the nodes that know groups */
    Future<List<Assignment>> choose(
            Layout layout, Map<NodeId, GroupMessage.Report> reports, List<TensorParallelController.Formed> present) {
        experience.retain(members.ids());
        experience.observe(
                present.stream()
                        .collect(Collectors.toMap(
                                TensorParallelController.Formed::group, TensorParallelController.Formed::standings)),
                System.nanoTime());
        if (!members.ids().containsAll(layout.leaders())) {
            // A failover is under way, and the other stages' groups will be needed after it.
            return Future.succeededFuture(
                    present.stream().map(TensorParallelController.Formed::group).toList());
        }
        if (present.isEmpty()) {
            promptSpeedup = placing.promptSpeedup();
        }
        TensorParallelPlanInputs facts = facts(layout, reports);
        // Forced groups do not depend on their ways.
        return (facts.isForced() ? onWorker(() -> unsurveyed(facts, LinkTimes.LOCAL)) : surveyed(facts, present))
                .compose(question -> onWorker(() -> orders(facts, question, plan(facts, question, present))));
    }

    /** What each choice would give, as {@link ChoiceReport} tells it. It changes nothing. */
    Future<Map<String, Object>> report(
            Layout layout,
            PlacementPlanner.Question placement,
            Map<NodeId, GroupMessage.Report> reports,
            List<TensorParallelController.Formed> present) {
        if (!members.ids().containsAll(layout.leaders())) {
            return Future.succeededFuture(Map.of());
        }
        TensorParallelPlanInputs facts = facts(layout, reports);
        return surveyed(facts, present)
                .compose(question -> onWorker(() -> {
                    GroupPlan chosen = plan(facts, question, present);
                    List<Assignment> orders = orders(facts, question, chosen);
                    var running = new HashMap<LayerRange, GroupMessage.Standing>();
                    for (TensorParallelController.Formed formed : present) {
                        GroupMessage.Standing leader =
                                formed.standings().get(formed.group().leader());
                        if (leader != null && orders.contains(formed.group())) {
                            running.put(formed.group().layers(), leader);
                        }
                    }
                    return new ChoiceReport(placement, question, NodeId::toHex)
                            .of(chosen, running, facts.lessons().promptSpeedup());
                }));
    }

    private static GroupPlan plan(
            TensorParallelPlanInputs facts, GroupQuestion question, List<TensorParallelController.Formed> present) {
        return GroupPlanner.plan(
                question, crews(facts.layout(), present), facts.lessons().promptSpeedup());
    }

    private <T> Future<T> onWorker(Callable<T> work) {
        return endpoint.vertx().executeBlocking(work, false);
    }

    private static GroupQuestion unsurveyed(TensorParallelPlanInputs facts, LinkTimes ways) {
        return facts.question(new TensorParallelPlanInputs.Ways(ways, Map.of(), Map.of(), Map.of()));
    }

    /** Where no node could help, nothing is surveyed, and no node opens its port. */
    private Future<GroupQuestion> surveyed(
            TensorParallelPlanInputs facts, List<TensorParallelController.Formed> present) {
        LinkTimes pinged = placing.links();
        return onWorker(() -> {
                    var ways = new HashSet<>(GroupPlanner.ways(unsurveyed(facts, pinged)));
                    // A node that was busy when it was pinged may seem far.
                    ways.addAll(GroupPlanner.ways(unsurveyed(facts, LinkTimes.LOCAL)));
                    return toMeasure(facts, ways);
                })
                .compose(surveys::measure)
                .compose(_ -> question(facts, Map.of()))
                .compose(hoped -> onWorker(() -> toMeasure(facts, GroupPlanner.waysToGauge(hoped))))
                .compose(ways -> surveys.gauge(withoutRunning(ways, present), answering)
                        .compose(_ -> question(facts, surveys.rates().awaited(ways))));
    }

    /** Many nodes meet at switches, so each one's link to the leader stands for its links to the other helpers. */
    private Set<Distances.Way> toMeasure(TensorParallelPlanInputs facts, Set<Distances.Way> ways) {
        return !isLarge()
                ? ways
                : ways.stream()
                        .filter(way -> facts.layout().leaders().contains(way.from()))
                        .collect(Collectors.toSet());
    }

    /** A running group is judged by its own times, and the fetch of its rows would lower a measurement. */
    private static Set<Distances.Way> withoutRunning(
            Set<Distances.Way> ways, List<TensorParallelController.Formed> present) {
        return ways.stream()
                .filter(way -> present.stream()
                        .map(TensorParallelController.Formed::group)
                        .noneMatch(group -> group.rankOf(way.from()) >= 0 && group.rankOf(way.to()) >= 0))
                .collect(Collectors.toSet());
    }

    /** @param unmeasured pairs that must wait for the rate of their link */
    private Future<GroupQuestion> question(TensorParallelPlanInputs facts, Map<Set<NodeId>, String> unmeasured) {
        var unlinked = new HashMap<>(unmeasured);
        experience
                .unlinked(System.nanoTime())
                .forEach(pair -> unlinked.put(pair, "its leader could not link it, and tries again later"));
        experience
                .fruitless(System.nanoTime())
                .forEach(pair ->
                        unlinked.put(pair, "its group was no faster than the leader alone; it is tried again later"));
        unlinked.putAll(surveys.distances().unreachable());
        var ways = new TensorParallelPlanInputs.Ways(
                placing.links(),
                surveys.distances().roundTrips(),
                surveys.rates().over(surveys.distances().bitsPerSecond()),
                unlinked);
        return onWorker(() -> facts.question(ways));
    }

    private TensorParallelPlanInputs facts(Layout layout, Map<NodeId, GroupMessage.Report> reports) {
        long now = System.nanoTime();
        var nodes = new ArrayList<Result.Capabilities>();
        var busy = new HashMap<NodeId, String>();
        var paces = new HashMap<NodeId, Double>();
        for (NodeId id : members.ids()) {
            Result.Capabilities node = Objects.requireNonNull(members.get(id));
            if (members.isWorking(id) || layout.leaders().contains(id)) {
                nodes.add(node);
                paces.put(id, experience.pace(id, now));
                if (!members.isWorking(id)) {
                    busy.put(id, "it is pausing or leaving");
                } else if (experts.isHolder(layout.model(), node)) {
                    busy.put(id, "it holds experts");
                } else if (node.standsBack()) {
                    busy.put(id, node.inUse() ? "other programs need it" : "it is on battery");
                } else if (!isForced() && !occupation.apply(id).isEmpty()) {
                    busy.put(id, occupation.apply(id));
                }
            }
        }
        return new TensorParallelPlanInputs(
                profile,
                placing.memory(layout.model()),
                endpoint.contact(),
                layout,
                nodes,
                reports,
                new TensorParallelPlanInputs.Lessons(
                        busy, paces, experience.exchanges(), placing.speeds(layout.model(), nodes), promptSpeedup));
    }

    /** For each stage the group that runs it now, or its node alone. */
    private static List<StageGroup> crews(Layout layout, List<TensorParallelController.Formed> present) {
        List<LayerRange> cut = layout.cut();
        return IntStream.range(0, cut.size())
                .mapToObj(stage -> running(
                                present, cut.get(stage), layout.leaders().get(stage))
                        .orElse(StageGroup.alone(layout.leaders().get(stage))))
                .toList();
    }

    private static Optional<StageGroup> running(
            List<TensorParallelController.Formed> present, LayerRange layers, NodeId leader) {
        return present.stream()
                .map(TensorParallelController.Formed::group)
                .filter(group -> group.layers().equals(layers) && group.leader().equals(leader))
                .map(group -> new StageGroup(
                        group.members().stream().map(Contact::id).toList(), group.deal(), group.serves()))
                .findFirst();
    }

    private static List<Assignment> orders(TensorParallelPlanInputs facts, GroupQuestion question, GroupPlan plan) {
        Map<NodeId, Contact> contacts = facts.nodes().stream()
                .collect(Collectors.toMap(Result.Capabilities::node, Result.Capabilities::contact));
        ServedModel model = facts.cutModel();
        var orders = new ArrayList<Assignment>();
        for (ModelManifest.Shard shard : model.manifest().shards()) {
            StageGroup crew = plan.crews().get(shard.index());
            if (crew.isGroup()) {
                orders.add(new Assignment(
                        shard.piecesRoot(),
                        model.fileName(shard),
                        model.fileSize(shard),
                        shard.layers(),
                        crew.members().stream()
                                .map(node -> Objects.requireNonNull(contacts.get(node)))
                                .toList(),
                        crew.deal(),
                        question.forced(),
                        crew.serves()));
            }
        }
        return orders;
    }
}
