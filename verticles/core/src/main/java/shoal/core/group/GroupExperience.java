package shoal.core.group;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.group.Assignment;
import shoal.codec.group.Division;
import shoal.codec.group.GroupFigures;
import shoal.codec.group.GroupMessage;
import shoal.codec.group.RowShares;

/**
 * What running groups have shown of their helpers: which cannot be linked, which do much less than their share, and which gain nothing. A verdict expires,
 * and lasts twice as long each time that it is repeated.
 */
public final class GroupExperience {
    static final long LINKING_NANOS = Duration.ofSeconds(40).toNanos();

    /** A helper's rows may be tens of gigabytes. */
    static final long FETCHING_NANOS = Duration.ofMinutes(30).toNanos();

    static final long FIRST_VERDICT_NANOS = Duration.ofMinutes(2).toNanos();
    private static final int MOST_DOUBLINGS = 5;

    /** A helper lags if it has less than this part of its planned share, in so many reports in a row between which tokens came. */
    private static final double LAGGING = 0.6;

    static final int LAGGING_REPORTS = 6;

    /** A group that is not faster than this, in percent of its leader alone, is not worth its memory and its traffic. */
    private static final int LEAST_GAIN_PERCENT = 103;

    /** Forming a group again may fetch gigabytes. */
    static final long FRUITLESS_NANOS = Duration.ofMinutes(30).toNanos();

    private final Map<Assignment, Observed> observed = new HashMap<>();
    private final Map<Set<NodeId>, Verdict> unlinked = new HashMap<>();
    private final Map<Set<NodeId>, Verdict> fruitless = new HashMap<>();
    private final Map<NodeId, Verdict> lagging = new HashMap<>();
    private final Set<Set<NodeId>> onceLinked = new HashSet<>();
    private final Map<LayerRange, Integer> exchanges = new HashMap<>();

    /** @param pace the part of its speed that the node counts with */
    private record Verdict(long endNanos, int repeats, double pace) {
        boolean holds(long nowNanos) {
            return nowNanos - endNanos < 0;
        }
    }

    /** The course of one group, by its helpers' ranks. */
    private static final class Observed {
        final Map<Integer, Long> fetchingSince = new HashMap<>();
        final Map<Integer, Long> unlinkedSince = new HashMap<>();
        final Map<Integer, List<Double>> paces = new HashMap<>();
        List<Long> tokens = List.of();

        /** The latest gains in percent, of reports with tokens between them. */
        final ArrayDeque<Integer> gains = new ArrayDeque<>();
    }

    /** @param groups all that are ordered, each with the last word of those members that have answered */
    public void observe(Map<Assignment, Map<NodeId, GroupMessage.Standing>> groups, long nowNanos) {
        observed.keySet().retainAll(groups.keySet());
        groups.forEach((group, standings) -> {
            GroupMessage.Standing leader = standings.get(group.leader());
            if (leader == null) {
                return;
            }
            Observed seen = observed.computeIfAbsent(group, _ -> new Observed());
            judgeLinks(group, standings, leader, seen, nowNanos);
            GroupFigures figures = leader.figures();
            if (figures != null && figures.shares().size() == group.members().size()) {
                exchanges.put(group.layers(), figures.exchanges());
                List<Long> before = seen.tokens;
                seen.tokens = figures.tokens();
                if (!before.isEmpty()
                        && !before.getFirst().equals(figures.tokens().getFirst())) {
                    judgeGain(group, figures, before, seen, nowNanos);
                    if (group.serves().answers()) {
                        judgeShares(group, figures, before, seen, nowNanos);
                    }
                }
            }
        });
    }

    private void judgeLinks(
            Assignment group,
            Map<NodeId, GroupMessage.Standing> standings,
            GroupMessage.Standing leader,
            Observed seen,
            long nowNanos) {
        var failed = new ArrayList<Set<NodeId>>();
        for (int rank = 1; rank < group.members().size(); rank++) {
            NodeId helper = group.members().get(rank).id();
            GroupMessage.Standing own = standings.get(helper);
            boolean linked = leader.troubleWith(rank).isEmpty();
            boolean fetching = !linked && own != null && !own.trouble().isEmpty();
            if (linked) {
                onceLinked.add(Set.of(group.leader(), helper));
            }
            long fetched = lasted(seen.fetchingSince, rank, fetching, nowNanos);
            long waited = lasted(seen.unlinkedSince, rank, !linked && !fetching, nowNanos);
            if (fetched >= FETCHING_NANOS || waited >= LINKING_NANOS) {
                failed.add(Set.of(group.leader(), helper));
            }
        }
        // One helper that cannot be reached fails the whole mesh. So a newcomer is blamed first, and several return one
        // by one.
        if (!onceLinked.containsAll(failed)) {
            failed.removeAll(onceLinked);
        }
        for (int i = 0; i < failed.size(); i++) {
            pass(unlinked, failed.get(i), 0, nowNanos, i * FIRST_VERDICT_NANOS);
        }
    }

    private static long lasted(Map<Integer, Long> since, int rank, boolean holds, long nowNanos) {
        if (!holds) {
            since.remove(rank);
            return 0;
        }
        return nowNanos - since.computeIfAbsent(rank, _ -> nowNanos);
    }

    /** A leader computes alone whatever is faster so. Helpers that take part in most tokens without a gain in answers gain in prompts. */
    private void judgeGain(Assignment group, GroupFigures figures, List<Long> before, Observed seen, long nowNanos) {
        if (group.forced() || !seen.unlinkedSince.isEmpty() || !seen.fetchingSince.isEmpty()) {
            return;
        }
        long all = figures.tokens().getFirst() - before.getFirst();
        long helped = IntStream.range(1, before.size())
                .mapToLong(rank -> figures.tokens().get(rank) - before.get(rank))
                .max()
                .orElse(0);
        boolean decodesAlone = figures.shares().getFirst() == RowShares.WHOLE;
        if (decodesAlone && 2 * helped > all) {
            seen.gains.clear();
        } else if (figures.gainPercent() > 0) {
            seen.gains.add(figures.gainPercent());
        }
        if (seen.gains.size() < LAGGING_REPORTS) {
            return;
        }
        int sum = seen.gains.stream().mapToInt(Integer::intValue).sum();
        seen.gains.remove();
        if (sum < LEAST_GAIN_PERCENT * LAGGING_REPORTS) {
            seen.gains.clear();
            // One member too many can spoil a group, so its helpers go one by one.
            int least = IntStream.range(1, group.members().size())
                    .boxed()
                    .min(Comparator.comparing(figures.shares()::get))
                    .orElseThrow();
            pass(fruitless, Set.of(group.leader(), group.members().get(least).id()), 0, nowNanos, FRUITLESS_NANOS);
        }
    }

    private void judgeShares(Assignment group, GroupFigures figures, List<Long> before, Observed seen, long nowNanos) {
        Division planned = Division.asPlanned(group.deal());
        for (int rank = 1; rank < group.members().size(); rank++) {
            double kept = (double) figures.shares().get(rank) / planned.share(rank);
            // The shares are those of decoding, so a helper that has none may still be at work on prompts.
            boolean prefills =
                    kept == 0 && !before.get(rank).equals(figures.tokens().get(rank));
            if (seen.unlinkedSince.containsKey(rank) || seen.fetchingSince.containsKey(rank) || prefills) {
                continue;
            }
            List<Double> paces = seen.paces.computeIfAbsent(rank, _ -> new ArrayList<>());
            if (kept >= LAGGING) {
                paces.clear();
                continue;
            }
            paces.add(Math.min(
                    1, kept * planned.share(0) / Math.max(1, figures.shares().getFirst())));
            if (paces.size() == LAGGING_REPORTS) {
                NodeId helper = group.members().get(rank).id();
                double median = paces.stream().sorted().toList().get(LAGGING_REPORTS / 2);
                pass(lagging, helper, median * pace(helper, nowNanos), nowNanos, 0);
                paces.clear();
            }
        }
    }

    private static <K> void pass(Map<K, Verdict> verdicts, K on, double pace, long nowNanos, long moreNanos) {
        Verdict last = verdicts.get(on);
        int repeats = last == null ? 0 : Math.min(MOST_DOUBLINGS, last.repeats() + (last.holds(nowNanos) ? 0 : 1));
        verdicts.put(on, new Verdict(nowNanos + (FIRST_VERDICT_NANOS << repeats) + moreNanos, repeats, pace));
    }

    /** The leaders and helpers that are kept apart for now. */
    public Set<Set<NodeId>> unlinked(long nowNanos) {
        return holding(unlinked, nowNanos);
    }

    /** The leaders and helpers whose group has gained nothing. */
    public Set<Set<NodeId>> fruitless(long nowNanos) {
        return holding(fruitless, nowNanos);
    }

    private static Set<Set<NodeId>> holding(Map<Set<NodeId>, Verdict> verdicts, long nowNanos) {
        return verdicts.entrySet().stream()
                .filter(each -> each.getValue().holds(nowNanos))
                .map(Map.Entry::getKey)
                .collect(Collectors.toUnmodifiableSet());
    }

    /** The part of its own speed that a node has shown as a helper: 1 unless it lags, and 0 if its leader did better without it. */
    public double pace(NodeId node, long nowNanos) {
        Verdict verdict = lagging.get(node);
        return verdict != null && verdict.holds(nowNanos) ? verdict.pace() : 1;
    }

    /** The exchanges of a token in the layers that a leader has counted them for. */
    public Map<LayerRange, Integer> exchanges() {
        return Map.copyOf(exchanges);
    }

    /** A node that has gone starts afresh when it returns, since its owner may have mended it. */
    public void retain(Set<NodeId> nodes) {
        lagging.keySet().retainAll(nodes);
        unlinked.keySet().removeIf(pair -> !nodes.containsAll(pair));
        fruitless.keySet().removeIf(pair -> !nodes.containsAll(pair));
        onceLinked.removeIf(pair -> !nodes.containsAll(pair));
    }
}
