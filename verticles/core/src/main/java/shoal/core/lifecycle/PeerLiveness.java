package shoal.core.lifecycle;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.member.ControlPlane;
import shoal.core.models.DiskReport;

/**
 * The other machines' latest reports, and which of them are alive. This alone decides whether a machine counts as off; only a running
 * pipeline has heartbeats of its own. A machine that may not coordinate exchanges reports only with those that may, and probes the rest.
 * In a large swarm, a member watches only the {@link ControlPlane}, and takes its word for the others.
 */
final class PeerLiveness {
    private static final long REPLY_NANOS = Duration.ofSeconds(3).toNanos();
    private static final long NEVER = Long.MAX_VALUE;

    /**
     * In a large swarm a machine that is late is shown as off, but keeps its duties for so long. Each successor of a controller calls all
     * members, which would make an overload worse.
     */
    private static final long PATIENT_REPLY_NANOS = Duration.ofSeconds(15).toNanos();

    /** A controller notices the end of a connection within this time. Until then, what this machine has seen itself counts for more. */
    private static final long FIRST_HAND_NANOS = Duration.ofSeconds(15).toNanos();

    /** For each absent controller so many further successors are asked at once, since a whole room may be off. */
    private static final int LOOKAHEAD = 3;

    private static final int MOST_LOOKAHEAD = 32;

    /** A machine whose own timers are so late is overloaded, and blames itself for a silence first, as in Lifeguard. */
    private static final long OWN_DELAY_NANOS = Duration.ofMillis(100).toNanos();

    private static final long STRAINED_NANOS = Duration.ofSeconds(30).toNanos();
    private static final int MOST_RETRIES = 6;

    private final NodeId self;
    private final Map<NodeId, Neighbour> all = new LinkedHashMap<>();
    private List<NodeId> candidates = List.of();
    private ControlPlane plane = ControlPlane.of(candidates, _ -> false);
    private boolean watchesAll = true;
    private long strainedUntilNanos = Long.MIN_VALUE;

    private static final class Neighbour {
        ClusterReports.@Nullable Dated last;
        long replyByNanos = NEVER;
        long lateAtNanos = NEVER;
        long heardNanos = Long.MIN_VALUE;
        DiskReport disk = DiskReport.NONE;
        boolean hasToldDisk;
        /** Whether the two machines' rights let them exchange reports. */
        boolean takesReports;

        boolean isWatched;

        /** Whether a controller's summary tells of it. */
        boolean isInSummary;

        long firstHandUntilNanos = Long.MIN_VALUE;

        /** Whether it has answered without a report. */
        boolean mute;

        int retries;
        boolean late;
        boolean silent;
        boolean due;

        boolean isPartner() {
            return isWatched && takesReports;
        }

        boolean reports() {
            return !silent && !mute;
        }

        boolean coordinates() {
            return reports() && last != null && !last.report().runners().isEmpty();
        }

        /** Forecasts read the memory from the disk's report, which in a large swarm comes only on request. */
        void noteMemory(long bytes) {
            if (!hasToldDisk && bytes > 0 && bytes != disk.memoryBytes()) {
                disk = new DiskReport(0, bytes, disk.held(), List.of());
            }
        }

        boolean mustConfirm() {
            return isWatched || !isInSummary;
        }

        ClusterState.Presence presence() {
            return silent || late
                    ? ClusterState.Presence.OFF
                    : heardNanos == Long.MIN_VALUE && !isInSummary
                            ? ClusterState.Presence.UNHEARD
                            : ClusterState.Presence.ON;
        }
    }

    PeerLiveness(NodeId self) {
        this.self = self;
    }

    /**
     * @param reporting those that may get this machine's reports
     * @param coordinators as for {@link ControlPlane#of(List, Predicate)}
     */
    void are(List<NodeId> reporting, List<NodeId> others, List<NodeId> coordinators) {
        candidates = coordinators;
        Set<NodeId> takers = Set.copyOf(reporting);
        var machines = new LinkedHashSet<>(reporting);
        machines.addAll(others);
        all.keySet().retainAll(machines);
        for (NodeId id : machines) {
            Neighbour machine = all.computeIfAbsent(id, _ -> new Neighbour());
            machine.due |= machine.isWatched && machine.takesReports != takers.contains(id);
            machine.takesReports = takers.contains(id);
        }
    }

    boolean areMany() {
        return ControlPlane.isLarge(all.size() + 1);
    }

    boolean isController(NodeId machine) {
        return plane.includes(machine);
    }

    boolean watchesAll() {
        return watchesAll;
    }

    /**
     * Chooses whom to watch. A leader goes on leading when the controllers return, so
     * any machine that has one is watched too.
     *
     * @param coordinates whether coordinators run here
     */
    void review(boolean coordinates) {
        ControlPlane before = plane;
        plane = ControlPlane.of(candidates, this::makesNoReports);
        boolean watchedAll = watchesAll;
        watchesAll = !areMany() || coordinates || plane.includes(self);
        all.forEach((id, machine) -> {
            boolean is = watchesAll || plane.includes(id) || plane.absent().contains(id) || machine.coordinates();
            if (is && !machine.isWatched) {
                machine.due |= watchesAll || !machine.silent;
            } else if (!is && machine.isWatched) {
                machine.due = watchedAll
                        && machine.takesReports
                        && machine.reports(); // It hears that the coordinators have ended.
            }
            machine.isWatched = is;
            machine.last = is ? machine.last : null;
        });
        if (!watchesAll && !before.absent().containsAll(plane.absent())) {
            plane.controllers().stream().filter(id -> !before.includes(id)).forEach(this::askSuccessorsOf);
        }
    }

    private void askSuccessorsOf(NodeId controller) {
        candidates.stream()
                .skip(candidates.indexOf(controller) + 1)
                .takeWhile(id -> !id.equals(self))
                .flatMap(id -> Stream.ofNullable(all.get(id)))
                .filter(Neighbour::reports)
                .limit(Math.min(MOST_LOOKAHEAD, LOOKAHEAD * (plane.absent().size() - 1)))
                .forEach(machine -> machine.due |= machine.replyByNanos == NEVER);
    }

    /** As {@link ClusterSummary#machines}. */
    Map<Long, Long> summary() {
        var summary = new HashMap<Long, Long>();
        all.forEach((id, machine) -> {
            if (machine.presence() != ClusterState.Presence.UNHEARD) {
                summary.put(
                        ClusterSummary.key(id),
                        machine.silent || machine.late
                                ? ClusterSummary.OFF
                                : machine.last == null
                                        ? 0
                                        : machine.last.report().memoryBytes());
            }
        });
        return summary;
    }

    void hear(ClusterSummary summary, long nowNanos) {
        all.forEach((id, machine) -> {
            if (!machine.isWatched && summary.machines().get(ClusterSummary.key(id)) instanceof Long memory) {
                machine.isInSummary = true;
                if (nowNanos >= machine.firstHandUntilNanos) {
                    machine.silent = memory == ClusterSummary.OFF;
                    machine.late = false;
                    machine.hasToldDisk &= !machine.silent;
                }
                machine.noteMemory(memory);
            }
        });
    }

    /** Returns whether the report is that machine's newest. */
    boolean heard(NodeId from, Report report, long nowNanos) {
        Neighbour machine = all.get(from);
        if (machine == null) {
            return false;
        }
        machine.due |= machine.isWatched && !machine.reports();
        answered(machine, false, nowNanos);
        boolean isNews = machine.last == null
                || machine.last.report().boot() != report.boot()
                || machine.last.report().serial() < report.serial();
        if (isNews) {
            machine.last = new ClusterReports.Dated(report, nowNanos);
            machine.noteMemory(areMany() ? report.memoryBytes() : 0);
        }
        return isNews;
    }

    void answered(NodeId id, long nowNanos) {
        if (all.get(id) instanceof Neighbour machine) {
            answered(machine, true, nowNanos);
        }
    }

    private static void answered(Neighbour machine, boolean isMute, long nowNanos) {
        machine.silent = false;
        machine.retries = 0;
        machine.late = false;
        machine.lateAtNanos = NEVER;
        machine.mute = isMute;
        machine.heardNanos = nowNanos;
        machine.firstHandUntilNanos = nowNanos + FIRST_HAND_NANOS;
        machine.replyByNanos = NEVER;
    }

    void told(LifecycleInput.Disk news) {
        if (all.get(news.machine()) instanceof Neighbour machine && (news.isCurrent() || !machine.hasToldDisk)) {
            machine.disk = news.report();
            machine.hasToldDisk = news.isCurrent();
            machine.due |= machine.silent && news.isCurrent();
        }
    }

    void unreachable(NodeId id) {
        if (all.get(id) instanceof Neighbour machine && machine.replyByNanos != NEVER) {
            machine.replyByNanos = 0;
        }
    }

    /** A connection with that machine has begun or ended. */
    void stirred(NodeId id) {
        if (all.get(id) instanceof Neighbour machine) {
            machine.due |= machine.isWatched || machine.silent;
        }
    }

    void tellAll() {
        all.values().forEach(machine -> machine.due |= machine.isPartner() && machine.reports());
    }

    void tellCoordinators() {
        all.forEach((id, machine) -> machine.due |=
                machine.isPartner() && machine.reports() && (plane.includes(id) || machine.coordinates()));
    }

    /** Calls the partners that are off. A controller that returns calls all members itself, so these try only a few. */
    void search() {
        all.values().stream()
                .filter(machine -> machine.isPartner() && !machine.reports())
                .limit(watchesAll || plane.controllers().isEmpty() ? all.size() : ControlPlane.CONTROLLERS)
                .forEach(machine -> machine.due = true);
    }

    void confirm() {
        all.values()
                .forEach(machine -> machine.due |=
                        machine.mustConfirm() && (watchesAll || !machine.silent || !machine.isInSummary));
    }

    /** Since then every machine has been heard that neither counts as off nor is known by a summary. */
    long confirmedNanos() {
        return all.values().stream()
                .filter(machine -> !machine.silent && !machine.late && machine.mustConfirm())
                .mapToLong(machine -> machine.heardNanos)
                .min()
                .orElse(NEVER);
    }

    void expire(long nowNanos) {
        for (Map.Entry<NodeId, Neighbour> each : all.entrySet()) {
            NodeId id = each.getKey();
            Neighbour machine = each.getValue();
            if (areMany() && nowNanos - machine.lateAtNanos > OWN_DELAY_NANOS) {
                strainedUntilNanos = nowNanos + STRAINED_NANOS;
            }
            if (nowNanos >= Math.min(machine.lateAtNanos, machine.replyByNanos)) {
                machine.late = true;
                machine.lateAtNanos = NEVER;
            }
            if (nowNanos >= machine.replyByNanos
                    && nowNanos < strainedUntilNanos
                    && !machine.silent
                    && plane.includes(id)
                    && machine.retries++ < MOST_RETRIES) {
                machine.replyByNanos = NEVER;
                machine.due = true;
            } else if (nowNanos >= machine.replyByNanos) {
                machine.hasToldDisk &= machine.silent;
                machine.silent = true;
                machine.firstHandUntilNanos = nowNanos + FIRST_HAND_NANOS;
                machine.replyByNanos = NEVER;
            }
        }
    }

    /** A machine gets one report at a time, so a slow one gets fewer. */
    List<NodeId> takeDue(long nowNanos) {
        var due = new ArrayList<NodeId>();
        all.forEach((id, machine) -> {
            if (machine.due && machine.replyByNanos == NEVER) {
                machine.due = false;
                machine.lateAtNanos = nowNanos + REPLY_NANOS;
                machine.replyByNanos = nowNanos + (areMany() ? PATIENT_REPLY_NANOS : REPLY_NANOS);
                due.add(id);
            }
        });
        return due;
    }

    boolean takesReports(NodeId id) {
        return all.get(id) instanceof Neighbour machine && machine.takesReports;
    }

    boolean makesNoReports(NodeId id) {
        return all.get(id) instanceof Neighbour machine && !machine.reports();
    }

    Map<NodeId, ClusterState.Seen> seen() {
        var seen = new HashMap<NodeId, ClusterState.Seen>();
        all.forEach((id, machine) ->
                seen.put(id, new ClusterState.Seen(machine.presence(), machine.disk, machine.hasToldDisk)));
        return seen;
    }

    Map<NodeId, ClusterReports.Dated> reports() {
        var reports = new LinkedHashMap<NodeId, ClusterReports.Dated>();
        all.forEach((id, machine) -> {
            if (machine.isPartner() && machine.reports() && machine.last != null) {
                reports.put(id, machine.last);
            }
        });
        return reports;
    }

    long deadlineNanos() {
        return all.values().stream()
                .mapToLong(machine -> Math.min(machine.lateAtNanos, machine.replyByNanos))
                .min()
                .orElse(NEVER);
    }
}
