package shoal.core.placement;

import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/**
 * Decides whether running layers should move. A move costs time and traffic, and measurements are never exact, so the
 * new plan must be clearly better. Unless it only adds nodes, it must also win with the current nodes at their best and
 * the new ones as measured. Layers also move where that brings back a context that a loss has shortened.
 */
public final class RebalancePolicy {
    /** A new plan's time must be below this share of the current one's. */
    public static final double WORTH = 0.8;

    /** Less than this is fetched for any gain. */
    private static final long NOTABLE_BYTES = 256L << 20;

    private RebalancePolicy() {}

    /**
     * Whether a first placement should be the best plan, and not one that uses what the disks have. A pull has brought gigabytes there,
     * and a late ping or a slightly faster node is no reason to send them again.
     */
    static boolean isWorthFetching(ContextFitting.Fit best, ContextFitting.Fit stored) {
        return !fetchesMuchMore(best, stored)
                || best.context() > stored.context()
                || kind(best) != kind(stored)
                || score(best.plan()) < WORTH * score(stored.plan());
    }

    static boolean fetchesMuchMore(ContextFitting.Fit one, ContextFitting.Fit other) {
        return missingBytes(one) - missingBytes(other) >= NOTABLE_BYTES;
    }

    /** Whether so much has to travel for this plan that {@link #isWorthFetching} may say no. */
    static boolean fetchesMuch(ContextFitting.Fit fit) {
        return missingBytes(fit) >= NOTABLE_BYTES;
    }

    static long missingBytes(ContextFitting.Fit fit) {
        PlacementPlanner.Question question = fit.cut().question();
        return question.candidates().stream()
                .mapToLong(node -> IntStream.range(0, question.partBytes().size())
                        .filter(part -> fit.plan().placement().first(part).equals(node.id())
                                && !node.held().contains(part))
                        .mapToLong(question.partBytes()::get)
                        .sum())
                .sum();
    }

    static MixturePlanner.Kind kind(ContextFitting.Fit fit) {
        return fit.mixture() instanceof MixturePlanner.Choice choice
                ? choice.chosen().kind()
                : MixturePlanner.Kind.LAYERS;
    }

    /**
     * Returns the plan to move to, or null if the layers stay.
     *
     * <p>Among equally fast nodes the planner's choice is arbitrary, so its best plan may both use more nodes and replace one that
     * computes now. Noisy speeds rarely justify a replacement. A plan that keeps the present nodes and adds others is then tried as well;
     * without it, a node that took over every stage would keep them all while others stand by.
     *
     * @param best the planner's answer to the question
     */
    public static @Nullable PlacementPlan choose(
            PlacementPlanner.Question question, PlacementPlan best, Placement now) {
        if (isWorth(question, best, now) || lengthensContext(question, best, now)) {
            return best;
        }
        Set<NodeId> present = computing(now);
        Set<NodeId> planned = computing(best.placement());
        if (planned.size() <= present.size() || planned.containsAll(present)) {
            return null;
        }
        var kept = question.candidates().stream().filter(node -> present.contains(node.id()));
        var added = question.candidates().stream()
                .filter(node -> planned.contains(node.id()) && !present.contains(node.id()))
                .sorted(Comparator.comparingLong(RebalancePolicy::nanos))
                .limit(planned.size() - present.size());
        try {
            PlacementPlan wider = PlacementPlanner.place(
                    question.among(Stream.concat(kept, added).toList()));
            return isWorth(question, wider, now) ? wider : null;
        } catch (PlacementPlanner.NoPlacementException tooLittleMemory) {
            return null;
        }
    }

    /** Whether a node pages experts now for lack of memory, and the plan brings in another node that makes room for more of them. */
    public static boolean endsPaging(PlacementPlanner.Question question, PlacementPlan plan, Placement now) {
        return !computing(now).containsAll(computing(plan.placement()))
                && question.candidates().stream()
                        .anyMatch(node ->
                                IntStream.range(0, question.partBytes().size())
                                                .filter(part -> now.first(part).equals(node.id()))
                                                .mapToLong(question.partBytes()::get)
                                                .sum()
                                        > node.memoryBytes());
    }

    /** Whether the present nodes hold their layers but not the context that the question counts, and the plan's do. */
    public static boolean lengthensContext(PlacementPlanner.Question question, PlacementPlan plan, Placement now) {
        int positions = question.cuts().positions();
        return positions > 0
                && !fits(question, now)
                && fits(question.withContext(MemoryAccount.leastContext(positions)), now)
                && fits(question, plan.placement());
    }

    private static boolean fits(PlacementPlanner.Question question, Placement now) {
        var needed = new HashMap<NodeId, Long>();
        for (int first = 0, part = 0; part < question.partBytes().size(); part++) {
            needed.merge(now.first(part), question.partBytes().get(part), Long::sum);
            if (part + 1 == question.partBytes().size() || !now.first(part + 1).equals(now.first(part))) {
                needed.merge(now.first(part), question.cuts().contextBytes(first, part), Long::sum);
                first = part + 1;
            }
        }
        return question.candidates().stream()
                .allMatch(node -> needed.getOrDefault(node.id(), 0L) <= node.memoryBytes());
    }

    /** @param now the current placement, all of whose nodes must be candidates */
    public static boolean isWorth(PlacementPlanner.Question question, PlacementPlan plan, Placement now) {
        Set<NodeId> present = computing(now);
        Set<NodeId> planned = computing(plan.placement());
        var known = new HashSet<NodeId>();
        question.candidates().forEach(candidate -> known.add(candidate.id()));
        if (!known.containsAll(present)) {
            return false;
        }
        PlacementPlan standing = PlacementPlanner.predict(question, now);
        boolean savesFarLink = wayNanos(standing) - wayNanos(plan) >= LinkTimes.FAR_NANOS;
        if (score(plan) >= WORTH * score(standing)
                || !savesFarLink && leavesOutOneNotSlower(question, present, planned)) {
            return false;
        }
        return planned.size() > present.size() && planned.containsAll(present)
                || score(PlacementPlanner.predict(question.at(PlacementPlanner.Candidate::slowest), plan.placement()))
                        < score(PlacementPlanner.predict(question.at(PlacementPlanner.Candidate::fastest), now));
    }

    /**
     * Fewer nodes mean fewer hops, but also less memory and fewer cores. So only a node that is certainly slower is
     * worth leaving out.
     */
    private static boolean leavesOutOneNotSlower(
            PlacementPlanner.Question question, Set<NodeId> present, Set<NodeId> planned) {
        if (planned.size() >= present.size()) {
            return false;
        }
        double slowestKept = question.candidates().stream()
                .filter(candidate -> planned.contains(candidate.id()))
                .mapToLong(candidate -> nanos(candidate.slowest()))
                .max()
                .orElse(0);
        return question.candidates().stream()
                .filter(candidate -> present.contains(candidate.id()) && !planned.contains(candidate.id()))
                .anyMatch(candidate -> nanos(candidate.fastest()) <= slowestKept);
    }

    private static long wayNanos(PlacementPlan plan) {
        return plan.tokenNanos()
                - plan.runs().stream().mapToLong(PlacementPlan.Run::nanos).sum();
    }

    private static long nanos(PlacementPlanner.Candidate candidate) {
        return candidate.partNanos().stream().mapToLong(Long::longValue).sum();
    }

    private static Set<NodeId> computing(Placement placement) {
        var nodes = new HashSet<NodeId>();
        for (List<NodeId> holders : placement.nodesByShard()) {
            nodes.add(holders.getFirst());
        }
        return nodes;
    }

    static double score(PlacementPlan plan) {
        return plan.sequences() == PlacementPlanner.MANY
                ? plan.slowestNanos()
                : Math.max((double) plan.sequences() * plan.slowestNanos(), plan.tokenNanos());
    }
}
