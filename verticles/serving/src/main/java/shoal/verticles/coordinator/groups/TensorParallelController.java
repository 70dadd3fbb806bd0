package shoal.verticles.coordinator.groups;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.group.Assignment;
import shoal.codec.group.Division;
import shoal.codec.group.GroupCodec;
import shoal.codec.group.GroupFigures;
import shoal.codec.group.GroupMessage;
import shoal.codec.group.RowShares;
import shoal.codec.wire.StreamKind;
import shoal.core.placement.PlacementPlanner;
import shoal.verticles.coordinator.nodes.NodeDiscovery;
import shoal.verticles.peer.PeerNetwork;

/**
 * Gives the stages of the serving pipeline their tensor-parallel helpers. Groups lie on top of the placement and change nothing in
 * it, so no request waits for them. One event loop.
 */
public final class TensorParallelController {
    private static final Logger LOG = LoggerFactory.getLogger(TensorParallelController.class);
    private static final Duration ANSWER = Duration.ofSeconds(5);
    private static final Duration ASK_ALL = Duration.ofMinutes(1);

    /** A group, and the last word of those of its members that have answered. */
    public record Formed(Assignment group, Map<NodeId, GroupMessage.Standing> standings) {
        /** Whether every helper has all the rows that it holds. */
        boolean leaderLags() {
            GroupMessage.Standing leader = standings.get(group.leader());
            GroupFigures figures = leader == null ? null : leader.figures();
            return figures != null
                    && figures.shares().stream()
                            .skip(1)
                            .toList()
                            .equals(group.deal().shares().stream()
                                    .map(RowShares.Share::held)
                                    .toList());
        }
    }

    /** Has the last word on who computes together, and learns of each order before a node does. */
    interface Overseer {
        /** Returns the reports of the nodes that may be in a group. */
        default Map<NodeId, GroupMessage.Report> usable(Map<NodeId, GroupMessage.Report> reports) {
            return reports;
        }

        /** Returns those of the groups that may be ordered now. */
        default List<Assignment> admit(List<Assignment> groups, Map<NodeId, GroupMessage.Report> reports) {
            return groups;
        }

        /** These nodes have taken the orders that were admitted last, and have left all other groups. */
        default void obeyed(Map<NodeId, GroupMessage.Report> answers) {}
    }

    private final PeerNetwork endpoint;
    private final NodeDiscovery members;
    private final TensorParallelAssignments orders;
    private final TensorParallelPlanning choice;
    private final Supplier<TensorParallelPlanning.@Nullable Layout> pipeline;
    private final Map<NodeId, GroupMessage.Report> reports = new HashMap<>();

    /** The nodes that have led a group since they were last found slow. */
    private final Set<NodeId> leaders = new HashSet<>();

    private List<Formed> formed = List.of();
    private List<Assignment> ordered = List.of();

    /** Rounds of orders follow each other, so that an older one cannot overtake. */
    private Future<?> round = Future.succeededFuture();

    private boolean due;
    private long askedAllNanos = System.nanoTime();
    private Overseer overseer = new Overseer() {};

    /** @param pipeline gives the one that takes requests, or null */
    public TensorParallelController(
            PeerNetwork endpoint,
            NodeDiscovery members,
            TensorParallelAssignments orders,
            TensorParallelPlanning choice,
            Supplier<TensorParallelPlanning.@Nullable Layout> pipeline) {
        this.endpoint = endpoint;
        this.members = members;
        this.orders = orders;
        this.choice = choice;
        this.pipeline = pipeline;
    }

    /** The next orders of the machine's other coordinators leave its groups out. */
    public void stop() {
        orders.put(this, List.of());
    }

    /** Ends its groups for good. */
    public Future<?> dissolve() {
        due = true;
        round = round.transform(_ -> {
            due = true;
            ordered = List.of();
            return formed.isEmpty() ? Future.succeededFuture() : tell();
        });
        return round;
    }

    public void overseeWith(Overseer given) {
        overseer = given;
    }

    /** The groups as of the last round. */
    public List<Formed> formed() {
        return formed;
    }

    public boolean hasHelper(NodeId node) {
        return Stream.concat(ordered.stream(), formed.stream().map(Formed::group))
                .anyMatch(group -> group.rankOf(node) > 0);
    }

    /** Repeats the orders, and so has the nodes report. The future never fails. */
    public Future<List<Formed>> refresh() {
        round = round.transform(_ -> tell());
        return round.transform(_ -> Future.succeededFuture(formed));
    }

    /**
     * Whether a node's stage has become slow through its helpers, or their loss, so that moving its layers would not help. A leader that is
     * slow itself has passed rows on to its helpers.
     */
    public boolean explainSlowness(NodeId node) {
        return leaders.remove(node)
                && formed.stream()
                        .filter(each -> each.group().leader().equals(node))
                        .noneMatch(Formed::leaderLags);
    }

    /** Plans anew, because nodes or the pipeline have changed, or because time has passed. */
    public void review() {
        if (due || choice.isOff()) {
            return;
        }
        due = true;
        round = round.transform(_ -> {
                    due = false;
                    return tell();
                })
                .compose(_ -> choose())
                .compose(chosen -> {
                    if (chosen.equals(ordered)) {
                        return Future.succeededFuture();
                    }
                    log(chosen);
                    ordered = chosen;
                    return tell();
                })
                .onFailure(failure -> LOG.warn("groups stay as they are: {}", failure.toString()));
    }

    private Future<List<Assignment>> choose() {
        TensorParallelPlanning.Layout through = pipeline.get();
        return through == null
                ? Future.succeededFuture(List.of())
                : choice.choose(through, overseer.usable(Map.copyOf(reports)), formed);
    }

    /** What each choice would give for a pipeline, with the leaders' latest figures. Empty if one of its nodes has just gone. */
    public Future<Map<String, Object>> report(
            TensorParallelPlanning.Layout layout, PlacementPlanner.Question placement) {
        return (choice.isOff() ? Future.succeededFuture(formed) : refresh())
                .compose(present -> choice.report(layout, placement, overseer.usable(Map.copyOf(reports)), present));
    }

    private void log(List<Assignment> chosen) {
        for (Assignment group : chosen) {
            if (!ordered.contains(group)) {
                LOG.info(
                        "layers {} are computed together by {}{}",
                        group.layers(),
                        IntStream.range(0, group.members().size())
                                .mapToObj(rank -> group.members().get(rank).id().toShortHex() + " ("
                                        + Math.round(100.0
                                                * Division.asPlanned(group.deal())
                                                        .share(rank)
                                                / RowShares.WHOLE)
                                        + " %)")
                                .collect(Collectors.joining(", ")),
                        switch (group.serves()) {
                            case ALL -> "";
                            case ANSWERS -> ", for answers only";
                            case PROMPTS -> ", for prompts only";
                        });
            }
        }
        for (Assignment group : ordered) {
            if (chosen.stream().noneMatch(other -> other.layers().equals(group.layers()))) {
                LOG.info("layers {} have no helpers any more", group.layers());
            }
        }
    }

    /** Of many nodes, those that have reported and are in no group are asked only now and then. */
    private Collection<NodeId> concerned(List<Assignment> groups) {
        Set<NodeId> all = members.ids();
        if (!choice.isLarge() || System.nanoTime() - askedAllNanos >= ASK_ALL.toNanos()) {
            askedAllNanos = System.nanoTime();
            return all;
        }
        return all.stream()
                .filter(node -> !(reports.get(node) instanceof GroupMessage.Report last)
                        || !last.groups().isEmpty()
                        || hasHelper(node)
                        || !groupsOf(node, groups).isEmpty())
                .toList();
    }

    private Future<?> tell() {
        List<Assignment> groups = overseer.admit(ordered, reports);
        var answers = new HashMap<NodeId, GroupMessage.Report>();
        var asked = new ArrayList<Future<?>>();
        orders.put(this, groups);
        // A coordinator that stands by has no pipeline, and must not disturb the nodes.
        for (NodeId node : groups.isEmpty() && pipeline.get() == null && formed.isEmpty()
                ? List.<NodeId>of()
                : concerned(groups)) {
            Result.Capabilities known = Objects.requireNonNull(members.get(node));
            asked.add(tell(known.contact(), groupsOf(node, groups))
                    .onSuccess(report -> answers.put(node, report))
                    .onFailure(failure ->
                            LOG.debug("node {} takes no part in groups: {}", node.toShortHex(), failure.getMessage())));
        }
        return Future.join(asked).otherwiseEmpty().andThen(_ -> {
            reports.keySet().retainAll(members.ids());
            reports.putAll(answers);
            overseer.obeyed(answers);
            groups.forEach(group -> leaders.add(group.leader()));
            leaders.retainAll(members.ids());
            formed = groups.stream()
                    .map(group -> new Formed(group, standings(group, groups, answers)))
                    .toList();
        });
    }

    private Future<GroupMessage.Report> tell(Contact node, List<Assignment> groups) {
        List<Assignment> all =
                Stream.concat(groups.stream(), orders.others(this, node.id())).toList();
        return endpoint.connect(node)
                .compose(peer -> peer.ask(StreamKind.GROUP, GroupCodec.write(new GroupMessage.Orders(all)), ANSWER))
                .timeout(ANSWER.toMillis(), TimeUnit.MILLISECONDS)
                .compose(frame -> GroupCodec.read(frame) instanceof GroupMessage.Report report
                                && report.groups().size() == all.size()
                        ? Future.succeededFuture(new GroupMessage.Report(
                                report.leads(),
                                report.helps(),
                                report.exact(),
                                report.threads(),
                                report.groups().subList(0, groups.size())))
                        : Future.failedFuture("it answered another question"));
    }

    private static List<Assignment> groupsOf(NodeId node, List<Assignment> all) {
        return all.stream().filter(group -> group.rankOf(node) >= 0).toList();
    }

    private static Map<NodeId, GroupMessage.Standing> standings(
            Assignment group, List<Assignment> all, Map<NodeId, GroupMessage.Report> answers) {
        var standings = new HashMap<NodeId, GroupMessage.Standing>();
        answers.forEach((node, report) -> {
            if (group.rankOf(node) >= 0) {
                standings.put(node, report.groups().get(groupsOf(node, all).indexOf(group)));
            }
        });
        return Map.copyOf(standings);
    }
}
