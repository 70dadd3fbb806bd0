package shoal.codec.residency;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.models.DiskReport;

/**
 * What the other machines have last said, and which of them answer. This alone decides whether a machine counts as off; only a running
 * pipeline has heartbeats of its own. A machine that may not coordinate exchanges reports only with those that may, and probes the rest.
 */
final class Neighbours {
    private static final long REPLY_NANOS = Duration.ofSeconds(3).toNanos();
    private static final long NEVER = Long.MAX_VALUE;

    private final Map<NodeId, Neighbour> all = new LinkedHashMap<>();

    private static final class Neighbour {
        SwarmReports.@Nullable Dated last;
        long replyByNanos = NEVER;
        long heardNanos = Long.MIN_VALUE;
        DiskReport disk = DiskReport.NONE;
        boolean hasToldDisk;
        boolean isPartner;

        /** Whether it has answered without a report. */
        boolean mute;

        boolean silent;
        boolean due = true;
    }

    /** @param partners those that get this machine's reports */
    void are(List<NodeId> partners, List<NodeId> others) {
        List<NodeId> machines =
                Stream.concat(partners.stream(), others.stream()).toList();
        all.keySet().retainAll(machines);
        for (NodeId id : machines) {
            Neighbour machine = all.computeIfAbsent(id, _ -> new Neighbour());
            machine.due |= machine.isPartner != partners.contains(id);
            machine.isPartner = partners.contains(id);
        }
    }

    /** Returns whether the report is that machine's newest. */
    boolean heard(NodeId from, Report report, long nowNanos) {
        Neighbour machine = all.get(from);
        if (machine == null) {
            return false;
        }
        machine.due |= machine.silent || machine.mute;
        answered(machine, false, nowNanos);
        boolean isNews = machine.last == null
                || machine.last.report().boot() != report.boot()
                || machine.last.report().serial() < report.serial();
        if (isNews) {
            machine.last = new SwarmReports.Dated(report, nowNanos);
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
        machine.mute = isMute;
        machine.heardNanos = nowNanos;
        machine.replyByNanos = NEVER;
    }

    void told(ResidencyInput.Disk news) {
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

    void tell(NodeId id) {
        if (all.get(id) instanceof Neighbour machine) {
            machine.due = true;
        }
    }

    void tellAll(boolean silentToo) {
        all.values()
                .forEach(
                        machine -> machine.due |= machine.isPartner && (silentToo || !machine.silent && !machine.mute));
    }

    void askAll() {
        all.values().forEach(machine -> machine.due = true);
    }

    /** Every machine that does not count as off has been heard since then. */
    long confirmedNanos() {
        return all.values().stream()
                .filter(machine -> !machine.silent)
                .mapToLong(machine -> machine.heardNanos)
                .min()
                .orElse(NEVER);
    }

    void expire(long nowNanos) {
        for (Neighbour machine : all.values()) {
            if (nowNanos >= machine.replyByNanos) {
                machine.hasToldDisk &= machine.silent;
                machine.silent = true;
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
                machine.replyByNanos = nowNanos + REPLY_NANOS;
                due.add(id);
            }
        });
        return due;
    }

    boolean isPartner(NodeId id) {
        return all.get(id) instanceof Neighbour machine && machine.isPartner;
    }

    boolean makesNoReports(NodeId id) {
        return all.get(id) instanceof Neighbour machine && (machine.silent || machine.mute);
    }

    Map<NodeId, SwarmPicture.Seen> seen() {
        var seen = new HashMap<NodeId, SwarmPicture.Seen>();
        all.forEach((id, machine) -> seen.put(
                id,
                new SwarmPicture.Seen(
                        machine.silent
                                ? SwarmPicture.Presence.OFF
                                : machine.heardNanos == Long.MIN_VALUE
                                        ? SwarmPicture.Presence.UNHEARD
                                        : SwarmPicture.Presence.ON,
                        machine.disk,
                        machine.hasToldDisk)));
        return seen;
    }

    Map<NodeId, SwarmReports.Dated> reports() {
        var reports = new LinkedHashMap<NodeId, SwarmReports.Dated>();
        all.forEach((id, machine) -> {
            if (machine.isPartner && !machine.silent && !machine.mute && machine.last != null) {
                reports.put(id, machine.last);
            }
        });
        return reports;
    }

    long deadlineNanos() {
        return all.values().stream()
                .mapToLong(machine -> machine.replyByNanos)
                .min()
                .orElse(NEVER);
    }
}
