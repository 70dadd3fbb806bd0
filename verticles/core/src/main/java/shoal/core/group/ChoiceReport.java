package shoal.core.group;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.group.Division;
import shoal.codec.group.GroupFigures;
import shoal.codec.group.GroupMessage;
import shoal.codec.group.RowShares;
import shoal.core.group.GroupPlan.StageGroup;
import shoal.core.placement.LinkTimes;
import shoal.core.placement.NodeSpeeds;
import shoal.core.placement.PlacementPlan;
import shoal.core.placement.PlacementPlanner;

/**
 * Reports what one machine alone, a pipeline by layers and groups would each give, as a JSON-like map with times in milliseconds.
 *
 * @param placement the question that the layers were placed by
 * @param names how nodes are called
 */
public record ChoiceReport(
        PlacementPlanner.Question placement, GroupQuestion question, Function<NodeId, String> names) {
    /** @param running what the leaders of those chosen groups tell that run already */
    public Map<String, Object> of(GroupPlan chosen, Map<LayerRange, GroupMessage.Standing> running) {
        return of(chosen, running, NodeSpeeds.ASSUMED_PROMPT_SPEEDUP);
    }

    /** @param promptSpeedup that the groups were chosen with */
    public Map<String, Object> of(
            GroupPlan chosen, Map<LayerRange, GroupMessage.Standing> running, double promptSpeedup) {
        List<NodeId> leaders = question.stages().stream()
                .map(GroupQuestion.Stage::leader)
                .distinct()
                .toList();
        GroupPlan plain = GroupPlanner.alone(question);
        var report = new LinkedHashMap<String, Object>();
        report.put("chosen", chosen.hasGroups() ? "together" : leaders.size() == 1 ? "alone" : "layers");
        Map<String, Object> placed = option(plain.tokenNanos(), plain.busiestNanos(), leaders);
        report.put("alone", leaders.size() == 1 ? placed : fastestAlone());
        report.put("layers", leaders.size() == 1 ? spread() : placed);
        GroupPlan offer = chosen.hasGroups() ? chosen : GroupPlanner.offer(question);
        Map<String, Object> together = offer.hasGroups() ? together(offer, running) : new LinkedHashMap<>();
        if (!chosen.hasGroups()) {
            together.put("why_not", whyNot(offer, plain, promptSpeedup));
        }
        together.put("left_out", leftOut(offer));
        report.put("together", together);
        return report;
    }

    private String whyNot(GroupPlan offer, GroupPlan plain, double promptSpeedup) {
        if (!offer.hasGroups()) {
            return "no node can help";
        } else if (offer.tokenNanos() >= GroupPlanner.FORMS_BELOW * plain.tokenNanos()) {
            return "it is not clearly faster";
        }
        return GroupPlanner.plan(new TensorParallelCostModel(question.forOneSequence(), promptSpeedup))
                        .hasGroups()
                ? "it is faster for one sequence (--sequences 1), but not for so many"
                : "it would slow prompts down, and there is no memory to compute only answers together";
    }

    private Map<String, Object> option(long tokenNanos, long busiestNanos, List<NodeId> nodes) {
        var option = new LinkedHashMap<String, Object>();
        option.put("ms_per_token", millis(tokenNanos));
        option.put("slowest_ms", millis(busiestNanos));
        option.put("nodes", nodes.stream().map(names).toList());
        return option;
    }

    private Map<String, Object> fastestAlone() {
        int last = placement.partBytes().size() - 1;
        long needed = placement.partBytes().stream().mapToLong(Long::longValue).sum()
                + placement.cuts().contextBytes(0, last);
        double bytes = question.stages().stream()
                .mapToLong(stage -> stage.work().tokenBytes())
                .sum();
        Function<NodeId, Long> nanos =
                node -> Math.round(1e9 * bytes / question.node(node).bytesPerSecond());
        Function<NodeId, Long> token = node -> nanos.apply(node) + 2 * ways().nanos(node, placement.coordinator());
        return placement.candidates().stream()
                .filter(node -> node.memoryBytes() >= needed && node.pinned() == null)
                .map(PlacementPlanner.Candidate::id)
                .filter(node -> question.nodes().containsKey(node)
                        && placement.privacy().allows(node, 0, last))
                .min(Comparator.comparing(token))
                .map(node -> option(token.apply(node), nanos.apply(node), List.of(node)))
                .orElse(Map.of("why_not", "no node can hold all layers"));
    }

    /** The pipeline that many sequences would get. */
    private Map<String, Object> spread() {
        PlacementPlan plan = PlacementPlanner.place(new PlacementPlanner.Question(
                placement.partBytes(),
                placement.candidates(),
                placement.coordinator(),
                ways(),
                PlacementPlanner.MANY,
                false,
                placement.cuts(),
                placement.privacy()));
        List<NodeId> nodes =
                plan.runs().stream().map(PlacementPlan.Run::node).distinct().toList();
        return nodes.size() == 1
                ? Map.of("why_not", "no other node would take layers")
                : option(plan.tokenNanos(), plan.slowestNanos(), nodes);
    }

    private LinkTimes ways() {
        return question.network().ways();
    }

    private Map<String, Object> together(GroupPlan plan, Map<LayerRange, GroupMessage.Standing> running) {
        var cost = new TensorParallelCostModel(question);
        var groups = new ArrayList<Map<String, Object>>();
        double exchangeNanos = 0;
        for (int stage = 0; stage < plan.crews().size(); stage++) {
            StageGroup crew = plan.crews().get(stage);
            if (crew.isGroup()) {
                StageWork work = question.stages().get(stage).work();
                TensorParallelCostModel.Time time = cost.balanced(stage, crew);
                exchangeNanos += time.exchangeNanos();
                var group = new LinkedHashMap<String, Object>();
                group.put("layers", List.of(work.layers().first(), work.layers().last()));
                group.put("serves", crew.serves().name().toLowerCase(Locale.ROOT));
                group.put("ms", millis(time.nanos()));
                group.put("exchanges", work.exchanges().count());
                group.put("exchanges_ms", millis(time.exchangeNanos()));
                group.put(
                        "members",
                        IntStream.range(0, crew.members().size())
                                .mapToObj(rank -> member(work, crew, rank))
                                .toList());
                GroupMessage.Standing standing = running.get(work.layers());
                if (standing != null) {
                    group.put("running", measured(standing, crew));
                }
                groups.add(group);
            }
        }
        Map<String, Object> option = option(
                plan.tokenNanos(),
                plan.busiestNanos(),
                plan.crews().stream()
                        .flatMap(crew -> crew.members().stream())
                        .distinct()
                        .toList());
        option.put("exchanges_ms", millis(exchangeNanos));
        option.put("groups", groups);
        return option;
    }

    private Map<String, Object> member(StageWork work, StageGroup crew, int rank) {
        var member = new LinkedHashMap<String, Object>();
        member.put("node", names.apply(crew.members().get(rank)));
        member.put("share", (double) Division.asPlanned(crew.deal()).share(rank) / RowShares.WHOLE);
        member.put("memory_bytes", work.memoryBytes(crew, rank));
        return member;
    }

    private static Map<String, Object> measured(GroupMessage.Standing leader, StageGroup crew) {
        var measured = new LinkedHashMap<String, Object>();
        GroupFigures figures = leader.figures();
        measured.put(
                "trouble",
                figures == null
                        ? leader.trouble()
                        : IntStream.range(1, crew.members().size())
                                .filter(rank -> !leader.troubleWith(rank).isEmpty())
                                .mapToObj(
                                        rank -> crew.members().get(rank).toShortHex() + ": " + leader.troubleWith(rank))
                                .collect(Collectors.joining("; ")));
        if (figures != null && figures.tokenNanos() > 0) {
            measured.put("ms", millis(figures.tokenNanos()));
            measured.put("median_exchange_ms", millis(figures.exchangeNanos()));
            measured.put(
                    "shares",
                    figures.shares().stream()
                            .map(share -> (double) share / RowShares.WHOLE)
                            .toList());
        }
        return measured;
    }

    /** Why leaders have no helpers, and why nodes without a stage are in no group. */
    private Map<String, String> leftOut(GroupPlan plan) {
        var reasons = new LinkedHashMap<String, String>();
        var open = new ArrayList<Integer>();
        for (int stage = 0; stage < plan.crews().size(); stage++) {
            if (question.obstacle(stage).isEmpty()) {
                open.add(stage);
            } else {
                reasons.put(names.apply(question.stages().get(stage).leader()), question.obstacle(stage));
            }
        }
        Set<NodeId> helping = plan.crews().stream()
                .filter(StageGroup::isGroup)
                .flatMap(crew -> crew.members().stream())
                .collect(Collectors.toSet());
        for (NodeId node : question.nodes().keySet().stream().sorted().toList()) {
            open.stream()
                    .filter(stage -> !helping.contains(node)
                            && !plan.crews().get(stage).members().contains(node))
                    .map(stage ->
                            question.obstacle(stage, plan.crews().get(stage).members(), node))
                    .min(Comparator.naturalOrder())
                    .ifPresent(why -> reasons.putIfAbsent(
                            names.apply(node), why.isEmpty() ? "its speed, memory or link would add too little" : why));
        }
        return reasons;
    }

    private static double millis(double nanos) {
        return Math.round(nanos) / 1e6;
    }
}
