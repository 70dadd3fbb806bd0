package shoal.core.group;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.codec.base.NodeId;
import shoal.codec.group.Serves;
import shoal.core.group.GroupPlan.StageGroup;
import shoal.core.placement.NodeSpeeds;

/** Decides which stages of a pipeline are computed together, by whom, and when running groups are dealt anew (docs/operate/PLACEMENT.md). */
public final class GroupPlanner {
    /** A group is formed if it takes less than this part of its leader's time. */
    static final double FORMS_BELOW = 0.85;

    /** A running group stays up to this part. The gap to {@link #FORMS_BELOW} is for the noise of measurements. */
    private static final double STAYS_BELOW = 0.97;

    /** A new deal costs a fetch and a new mesh, so it must take less than this part of the running one's time. */
    private static final double REDEALS_BELOW = 0.88;

    private GroupPlanner() {}

    /** The pipeline without groups. */
    public static GroupPlan alone(GroupQuestion question) {
        return new TensorParallelCostModel(question)
                .plan(question.stages().stream()
                        .map(stage -> StageGroup.alone(stage.leader()))
                        .toList());
    }

    /** Plans for a pipeline that has no groups yet. Its groups serve the kinds of step that they make faster than the pipeline without them. */
    public static GroupPlan plan(GroupQuestion question) {
        return plan(new TensorParallelCostModel(question));
    }

    static GroupPlan plan(TensorParallelCostModel cost) {
        GroupQuestion question = cost.question;
        List<List<NodeId>> candidates = TensorParallelSearch.candidates(question);
        GroupPlan all = forAnswers(cost, Serves.ALL, candidates);
        if (question.forced() || all.hasGroups() && promptPart(cost, all) < STAYS_BELOW) {
            return all;
        }
        GroupPlan answers = all.hasGroups() ? forAnswers(cost, Serves.ANSWERS, candidates) : all;
        if (answers.hasGroups()) {
            return answers;
        }
        GroupPlan prompts =
                new TensorParallelSearch(cost, Serves.PROMPTS, FORMS_BELOW).among(oneStageEach(question, candidates));
        return prompts.hasGroups() && promptPart(cost, prompts) < FORMS_BELOW ? prompts : answers;
    }

    /** The part of the plain pipeline's time that a prompt takes. */
    static double promptPart(TensorParallelCostModel cost, GroupPlan plan) {
        return cost.promptNanos(plan.crews())
                / cost.promptNanos(alone(cost.question).crews());
    }

    private static GroupPlan forAnswers(TensorParallelCostModel cost, Serves serves, List<List<NodeId>> candidates) {
        GroupQuestion question = cost.question;
        GroupPlan shared = new TensorParallelSearch(cost, serves, FORMS_BELOW).among(candidates);
        if (question.forced() || question.sequences() == 1) {
            return shared;
        }
        // Several sequences keep several stages busy at once, and a node that is in two groups holds up both.
        GroupPlan alone = alone(question);
        GroupPlan apart = new TensorParallelSearch(cost, serves, FORMS_BELOW).among(oneStageEach(question, candidates));
        int sequences = question.sequences();
        GroupPlan best = apart.cost(sequences) <= alone.cost(sequences) ? apart : alone;
        return shared.cost(sequences) < Math.min(best.cost(sequences), FORMS_BELOW * alone.cost(sequences))
                ? shared
                : best;
    }

    /**
     * Keeps the running groups, unless they are no longer allowed or worthwhile, or others are clearly better.
     *
     * @param running one for each stage
     */
    public static GroupPlan plan(GroupQuestion question, List<StageGroup> running) {
        return plan(question, running, NodeSpeeds.ASSUMED_PROMPT_SPEEDUP);
    }

    /**
     * As {@link #plan(GroupQuestion, List)}, with what has been measured of prompts.
     *
     * @param promptSpeedup as {@link NodeSpeeds#promptSpeedup}
     */
    public static GroupPlan plan(GroupQuestion question, List<StageGroup> running, double promptSpeedup) {
        var cost = new TensorParallelCostModel(question, promptSpeedup);
        GroupPlan fresh = plan(cost);
        if (running.stream().noneMatch(StageGroup::isGroup) || !isAllowed(question, running)) {
            return fresh;
        }
        GroupPlan kept = cost.plan(running);
        boolean stays = question.forced() ? members(fresh).equals(members(kept)) : pays(cost, kept);
        int sequences = question.sequences();
        boolean better = fresh.cost(sequences) < REDEALS_BELOW * kept.cost(sequences)
                || fresh.cost(sequences) <= kept.cost(sequences)
                        && promptPart(cost, fresh) < REDEALS_BELOW * promptPart(cost, kept);
        return stays && !better ? kept : fresh;
    }

    /** The fastest groups for one sequence, even if they are slower than none. It has none only where no node can help. */
    public static GroupPlan offer(GroupQuestion question) {
        return new TensorParallelSearch(new TensorParallelCostModel(question), Serves.ALL, Double.POSITIVE_INFINITY)
                .among(TensorParallelSearch.candidates(question));
    }

    /** The ways that any group of this pipeline could need. It is empty where no node can help. */
    public static Set<Distances.Way> ways(GroupQuestion question) {
        var ways = new HashSet<Distances.Way>();
        List<List<NodeId>> candidates = TensorParallelSearch.candidates(question);
        for (int stage = 0; stage < candidates.size(); stage++) {
            List<NodeId> all = TensorParallelSearch.with(
                    List.of(question.stages().get(stage).leader()), candidates.get(stage));
            for (int rank = 1; rank < all.size(); rank++) {
                NodeId higher = all.get(rank);
                all.subList(0, rank).forEach(lower -> ways.add(new Distances.Way(lower, higher)));
            }
        }
        return ways;
    }

    /** The ways between machines whose rates decide about a group. It is empty where not even the fastest link would make one pay. */
    public static Set<Distances.Way> waysToGauge(GroupQuestion question) {
        Set<Distances.Way> ways = ways(question);
        ways.removeIf(way ->
                question.node(way.from()).host().equals(question.node(way.to()).host()));
        return ways.isEmpty()
                        || question.forced()
                        || !plan(question.withFastestLinks()).hasGroups()
                ? Set.of()
                : ways;
    }

    /** Offers each node without a stage to one stage only: the one that is slowest with those offered before. */
    private static List<List<NodeId>> oneStageEach(GroupQuestion question, List<List<NodeId>> candidates) {
        Set<NodeId> leaders =
                question.stages().stream().map(GroupQuestion.Stage::leader).collect(Collectors.toSet());
        var offered = new ArrayList<List<NodeId>>();
        question.stages().forEach(_ -> offered.add(new ArrayList<>()));
        Comparator<Integer> byTime = Comparator.comparingDouble(index -> {
            GroupQuestion.Stage stage = question.stages().get(index);
            double helping = offered.get(index).stream()
                    .mapToDouble(node -> question.node(node).bytesPerSecond())
                    .sum();
            return stage.work().tokenBytes() / (question.node(stage.leader()).bytesPerSecond() + helping);
        });
        for (NodeId node : candidates.stream().flatMap(List::stream).distinct().toList()) {
            if (!leaders.contains(node)) {
                List<Integer> open = IntStream.range(0, offered.size())
                        .filter(stage -> candidates.get(stage).contains(node))
                        .boxed()
                        .toList();
                offered.get(Collections.max(open, byTime)).add(node);
            }
        }
        return offered;
    }

    private static boolean isAllowed(GroupQuestion question, List<StageGroup> crews) {
        for (int stage = 0; stage < crews.size(); stage++) {
            List<NodeId> members = crews.get(stage).members();
            for (int rank = 1; rank < members.size(); rank++) {
                if (!question.nodes().containsKey(members.get(rank))
                        || !question.obstacle(stage).isEmpty()
                        || !question.obstacle(stage, members.subList(0, rank), members.get(rank))
                                .isEmpty()) {
                    return false;
                }
            }
        }
        return new TensorShardAssigner(question, Serves.ALL).overfull(crews).isEmpty();
    }

    private static boolean pays(TensorParallelCostModel cost, GroupPlan plan) {
        GroupQuestion question = cost.question;
        boolean answers = plan.crews().stream()
                .anyMatch(crew -> crew.isGroup() && crew.serves().answers());
        return promptPart(cost, plan) <= (answers ? 1 : STAYS_BELOW)
                && plan.cost(question.sequences()) <= alone(question).cost(question.sequences())
                && IntStream.range(0, plan.crews().size())
                        .filter(stage -> answers && plan.crews().get(stage).isGroup())
                        .allMatch(stage ->
                                cost.balanced(stage, plan.crews().get(stage)).nanos()
                                        < STAYS_BELOW * cost.aloneNanos(stage));
    }

    private static List<List<NodeId>> members(GroupPlan plan) {
        return plan.crews().stream().map(StageGroup::members).toList();
    }
}
