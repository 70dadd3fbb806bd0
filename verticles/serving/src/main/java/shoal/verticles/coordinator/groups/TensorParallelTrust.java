package shoal.verticles.coordinator.groups;

import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.group.Assignment;
import shoal.codec.group.GroupMessage;
import shoal.core.audit.Claim;

/**
 * Remembers which groups were ordered, and decides from that what a stage's word is worth: whether its claims may name helpers, and whether
 * its values are exact. It keeps the members of a group that gave a false result out of all groups. One event loop.
 */
public final class TensorParallelTrust implements TensorParallelController.Overseer {
    public static final Duration EXCLUSION = Duration.ofDays(1);

    /** A helper is remembered for so long after its last order. */
    static final Duration MEMORY = Duration.ofDays(1);

    /** A dead coordinator's orders end with its connections, which time out well within this. */
    static final Duration LEFTOVER_ORDERS = Duration.ofMinutes(2);

    private final boolean audits;
    private final LongSupplier clock;
    private final Runnable changed;
    private final Runnable forgot;

    /** The helpers that each leader was given, and when last. A cached prefix outlives its group. */
    private final Map<NodeId, Map<NodeId, Long>> given = new HashMap<>();

    private final Map<NodeId, Long> excludedUntil = new HashMap<>();

    /** Leaders that were given an inexact helper, and have not confirmed its end. */
    private final Set<NodeId> inexactLeaders = new HashSet<>();

    /** Those of them whose present orders have one. */
    private final Set<NodeId> orderedInexact = new HashSet<>();

    private List<Assignment> ordered = List.of();
    private boolean hasPredecessor;
    private long inheritedInexactUntil;

    /**
     * @param audits whether they are on; an inexact helper is not used then, since it would fail each one
     * @param changed runs when {@link #mayBeInexact} may have changed, and before an inexact helper is ordered
     * @param forgot runs when a helper is forgotten; no cached prefix may be used any more, since its claims could name that one
     */
    public TensorParallelTrust(boolean audits, LongSupplier clock, Runnable changed, Runnable forgot) {
        this.forgot = forgot;
        this.audits = audits;
        this.clock = clock;
        this.changed = changed;
        inheritedInexactUntil = clock.getAsLong();
    }

    @Override
    public Map<NodeId, GroupMessage.Report> usable(Map<NodeId, GroupMessage.Report> reports) {
        var usable = new HashMap<>(reports);
        usable.keySet().removeIf(node -> !isUsable(node, reports));
        return usable;
    }

    private boolean isUsable(NodeId node, Map<NodeId, GroupMessage.Report> reports) {
        return !isExcluded(node) && !(audits && isInexact(node, reports));
    }

    private static boolean isInexact(NodeId node, Map<NodeId, GroupMessage.Report> reports) {
        GroupMessage.Report report = reports.get(node);
        return report != null && !report.exact();
    }

    @Override
    public List<Assignment> admit(List<Assignment> groups, Map<NodeId, GroupMessage.Report> reports) {
        List<Assignment> admitted = groups.stream()
                .filter(group -> group.members().stream().allMatch(member -> isUsable(member.id(), reports)))
                .toList();
        remember(ordered);
        remember(admitted);
        forgetOld();
        ordered = admitted;
        orderedInexact.clear();
        for (Assignment group : admitted) {
            // The coordinator may have lost a helper that its leader has not.
            if (inexactLeaders.contains(group.leader()) && !reports.keySet().containsAll(helpers(group))) {
                orderedInexact.add(group.leader());
            }
        }
        noteInexact(reports);
        changed.run();
        return admitted;
    }

    private void remember(List<Assignment> groups) {
        for (Assignment group : groups) {
            Map<NodeId, Long> own = given.computeIfAbsent(group.leader(), _ -> new HashMap<>());
            helpers(group).forEach(helper -> own.put(helper, clock.getAsLong()));
        }
    }

    private void forgetOld() {
        long now = clock.getAsLong();
        boolean any = false;
        for (Map<NodeId, Long> helpers : given.values()) {
            any |= helpers.values().removeIf(last -> now - last >= MEMORY.toNanos());
        }
        given.values().removeIf(Map::isEmpty);
        inexactLeaders.retainAll(given.keySet());
        if (any) {
            forgot.run();
        }
    }

    private void noteInexact(Map<NodeId, GroupMessage.Report> reports) {
        ordered.stream()
                .filter(group -> helpers(group).stream().anyMatch(helper -> isInexact(helper, reports)))
                .forEach(group -> orderedInexact.add(group.leader()));
        inexactLeaders.addAll(orderedInexact);
    }

    private static List<NodeId> helpers(Assignment group) {
        return group.members().stream().skip(1).map(Contact::id).toList();
    }

    @Override
    public void obeyed(Map<NodeId, GroupMessage.Report> answers) {
        noteInexact(answers); // A helper may have been restarted with other kernels since its last report.
        inexactLeaders.removeIf(leader -> answers.containsKey(leader) && !orderedInexact.contains(leader));
        changed.run();
    }

    /** This coordinator takes over from another, whose groups it does not know. */
    public void succeed(boolean hadInexactHelpers) {
        hasPredecessor = true;
        if (hadInexactHelpers) {
            inheritedInexactUntil = clock.getAsLong() + LEFTOVER_ORDERS.toNanos();
        }
    }

    /** Whether a helper that adds in another order may compute for one of these nodes now. */
    public boolean mayBeInexact(Set<NodeId> stages) {
        return clock.getAsLong() - inheritedInexactUntil < 0 || stages.stream().anyMatch(inexactLeaders::contains);
    }

    /** Whether a stage may name these helpers. Otherwise a liar could name some only to avoid being barred. */
    public boolean allows(NodeId leader, List<Claim.Help> helpers) {
        return helpers.stream()
                .map(Claim.Help::node)
                .allMatch(helper -> !isExcluded(leader)
                        && !isExcluded(helper)
                        && (hasPredecessor
                                || given.getOrDefault(leader, Map.of()).containsKey(helper)));
    }

    public boolean wasHelper(NodeId node) {
        return given.values().stream().anyMatch(helpers -> helpers.containsKey(node));
    }

    /** These neither lead nor help for {@link #EXCLUSION}. */
    public void exclude(Collection<NodeId> nodes) {
        nodes.forEach(node -> excludedUntil.put(node, clock.getAsLong() + EXCLUSION.toNanos()));
    }

    private boolean isExcluded(NodeId node) {
        return excluded().contains(node);
    }

    public Set<NodeId> excluded() {
        long now = clock.getAsLong();
        excludedUntil.values().removeIf(until -> now - until >= 0);
        return excludedUntil.keySet();
    }
}
