package shoal.core.group;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import shoal.codec.base.NodeId;
import shoal.codec.group.RowShares;
import shoal.codec.group.Serves;
import shoal.core.group.GroupPlan.StageGroup;

/**
 * Finds each stage's tensor-parallel helpers among its candidates. It picks them greedily, deals all stages, and picks again by what
 * memory has left of them.
 */
final class TensorParallelSearch {
    /** A helper must save about this part of its stage's time, since it also is one more machine that can stall. */
    private static final double HELPER_PRICE = 1.03;

    /** The ways between all candidates are timed, and a larger group gains little. */
    private static final int MOST_CANDIDATES = 15;

    /** In later rounds helpers only drop out, so the search ends. */
    private static final int OPEN_ROUNDS = 3;

    private final GroupQuestion question;
    private final TensorParallelCostModel cost;
    private final TensorShardAssigner assigner;
    private final Serves serves;
    private final double worthwhile;

    /**
     * @param serves the helpers are picked for answers, unless they serve only prompts
     * @param worthwhile a stage gets a group if that takes less than this part of its leader's time
     */
    TensorParallelSearch(TensorParallelCostModel cost, Serves serves, double worthwhile) {
        this.serves = serves;
        question = cost.question;
        this.worthwhile = worthwhile;
        this.cost = cost;
        assigner = new TensorShardAssigner(question, serves);
    }

    /** The nodes that could help with each stage, fastest first. */
    static List<List<NodeId>> candidates(GroupQuestion question) {
        List<NodeId> fastestFirst = question.nodes().keySet().stream()
                .sorted(Comparator.comparingDouble(
                                (NodeId node) -> -question.node(node).bytesPerSecond())
                        .thenComparing(Comparator.naturalOrder()))
                .toList();
        var all = new ArrayList<List<NodeId>>();
        for (int i = 0; i < question.stages().size(); i++) {
            int stage = i;
            NodeId leader = question.stages().get(stage).leader();
            all.add(fastestFirst.stream()
                    .filter(node ->
                            !node.equals(leader) && question.obstacle(stage).isEmpty())
                    .filter(node ->
                            question.obstacle(stage, List.of(leader), node).isEmpty())
                    .limit(question.forced() ? RowShares.MAX_HELPERS : MOST_CANDIDATES)
                    .toList());
        }
        return all;
    }

    GroupPlan among(List<List<NodeId>> candidates) {
        List<List<NodeId>> members = pick(candidates);
        for (int round = 0; ; round++) {
            List<StageGroup> crews = assigner.deal(members);
            Map<NodeId, Double> over = assigner.overfull(crews);
            List<List<NodeId>> next = !over.isEmpty()
                    ? relieved(crews, over)
                    : pick(round < OPEN_ROUNDS && !question.forced() ? candidates : helpers(members));
            if (next.equals(members)) {
                return cost.plan(crews);
            }
            members = next;
        }
    }

    private static List<List<NodeId>> helpers(List<List<NodeId>> members) {
        return members.stream().map(each -> each.subList(1, each.size())).toList();
    }

    /** The fullest helper leaves the stage of which it has most. If only leaders are overfull, another helper does. */
    private List<List<NodeId>> relieved(List<StageGroup> crews, Map<NodeId, Double> over) {
        record Seat(int stage, int rank, double fullness, long bytes) {}
        var seats = new ArrayList<Seat>();
        for (int stage = 0; stage < crews.size(); stage++) {
            StageGroup crew = crews.get(stage);
            for (int rank = 1; rank < crew.members().size(); rank++) {
                long bytes = question.stages().get(stage).work().memoryBytes(crew, rank);
                seats.add(new Seat(stage, rank, over.getOrDefault(crew.members().get(rank), 0.0), bytes));
            }
        }
        Seat worst = Collections.max(
                seats, Comparator.comparingDouble(Seat::fullness).thenComparingLong(Seat::bytes));
        var members = new ArrayList<>(crews.stream().map(StageGroup::members).toList());
        var fewer = new ArrayList<>(members.get(worst.stage()));
        fewer.remove(worst.rank());
        members.set(worst.stage(), fewer);
        return members;
    }

    private List<List<NodeId>> pick(List<List<NodeId>> candidates) {
        return IntStream.range(0, candidates.size())
                .mapToObj(stage -> pick(stage, candidates.get(stage)))
                .toList();
    }

    /** The search goes on past a loss, because three helpers may pay for a link's delay where one does not. */
    private List<NodeId> pick(int stage, List<NodeId> candidates) {
        List<NodeId> members = List.of(question.stages().get(stage).leader());
        if (question.forced()) {
            return with(members, candidates);
        }
        List<NodeId> best = members;
        double least = Double.POSITIVE_INFINITY;
        while (true) {
            List<NodeId> grown = members;
            double nanos = Double.POSITIVE_INFINITY;
            for (NodeId node : candidates) {
                if (!members.contains(node)
                        && question.obstacle(stage, members, node).isEmpty()) {
                    List<NodeId> tried = with(members, List.of(node));
                    double time = nanos(stage, assigner.sketch(stage, tried));
                    grown = time < nanos ? tried : grown;
                    nanos = Math.min(nanos, time);
                }
            }
            if (grown.size() == members.size()) {
                return best;
            }
            members = grown;
            double priced = nanos * Math.pow(HELPER_PRICE, members.size());
            if (priced < least && nanos < worthwhile * nanos(stage, StageGroup.alone(members.getFirst()))) {
                least = priced;
                best = members;
            }
        }
    }

    private double nanos(int stage, StageGroup crew) {
        return serves.answers() ? cost.of(stage, crew).nanos() : cost.promptNanos(stage, crew);
    }

    /** Helpers are ranked by id, so that their rows do not depend on which of them was measured faster. */
    static List<NodeId> with(List<NodeId> members, List<NodeId> more) {
        var all = new ArrayList<>(members);
        all.addAll(more);
        Collections.sort(all.subList(1, all.size()));
        return all;
    }
}
