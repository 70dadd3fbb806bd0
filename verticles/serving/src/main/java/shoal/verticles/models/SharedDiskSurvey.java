package shoal.verticles.models;

import java.security.SecureRandom;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.member.ControlPlane;
import shoal.core.models.CopyPlan;
import shoal.core.models.DiskMessage;
import shoal.core.models.DiskMessage.AskSurvey;
import shoal.core.models.DiskMessage.Row;
import shoal.core.models.DiskMessage.SharedSurvey;
import shoal.core.models.DiskReport;
import shoal.core.models.MemberDisk;
import shoal.core.models.MirrorController;
import shoal.core.models.ModelList;

/**
 * One survey for all who look again and again, so that its cost does not grow with the open pages. In a large swarm the first controller
 * keeps it, and the members ask that one for what has changed. It is thread-safe, and blocks.
 */
final class SharedDiskSurvey {
    /** A page looks every five seconds, so one alone always gets a new survey. */
    private static final long FRESH_NANOS = Duration.ofSeconds(4).toNanos();

    /** The members of a large swarm tell their changes. A call on all of them only finds files that were deleted behind their backs. */
    private static final long ALL_FRESH_NANOS = Duration.ofMinutes(1).toNanos();

    private final ModelsContext host;
    private final DiskReportCollector disks;

    /** Those who come while a survey runs wait for it. Nobody holds this while it waits for another machine's survey. */
    private final Object surveying = new Object();

    private @Nullable ModelList surveyed;
    private long surveyedNanos;
    private long surveyedAllNanos;

    /** The rows as this machine has last handed them out, each with the version that has changed it. */
    private final Map<NodeId, Versioned> published = new HashMap<>();

    /** Versions begin at random, so that one of another start, or of another controller, is known as foreign. */
    private final long firstVersion = new SecureRandom().nextLong(1, Long.MAX_VALUE / 2);

    private long version = firstVersion;

    /** Guards what a member has from its controller. */
    private final Object asking = new Object();

    private final Map<NodeId, Row> received = new HashMap<>();
    private long receivedVersion;
    private @Nullable ModelList watched;
    private long watchedNanos;

    private record Versioned(Row row, long version) {}

    SharedDiskSurvey(ModelsContext host, DiskReportCollector disks) {
        this.host = host;
        this.disks = disks;
    }

    /** For a page: what was true a few seconds ago. */
    CopyPlan recent() {
        return plan(true);
    }

    /** By what the members have told unasked. */
    CopyPlan known() {
        return plan(false);
    }

    MirrorController.Part part() {
        List<MemberDisk> all = disks.known();
        return keeper(all).equals(host.book().machine())
                ? MirrorController.Part.KEEPER
                : controllers(all).anyMatch(disk -> disk.id().equals(host.book().machine()))
                        ? MirrorController.Part.CONTROLLER
                        : MirrorController.Part.MEMBER;
    }

    private CopyPlan plan(boolean isWatched) {
        NodeId keeper = keeper(disks.known());
        List<MemberDisk> told = keeper.equals(host.book().machine()) ? null : askKeeper(keeper, isWatched);
        return host.plan(told == null ? own(isWatched) : told);
    }

    private NodeId keeper(List<MemberDisk> all) {
        return controllers(all)
                .filter(_ -> disks.isLarge())
                .map(MemberDisk::id)
                .findFirst()
                .orElse(host.book().machine());
    }

    private Stream<MemberDisk> controllers(List<MemberDisk> all) {
        Map<NodeId, MemberDisk> on = all.stream()
                .filter(disk -> disk.state() != MemberDisk.State.OFF)
                .collect(Collectors.toMap(MemberDisk::id, disk -> disk));
        return ControlPlane.of(host.book().roster(), id -> !on.containsKey(id)).controllers().stream()
                .flatMap(id -> Stream.ofNullable(on.get(id)));
    }

    private List<MemberDisk> own(boolean isWatched) {
        if (isWatched) {
            synchronized (surveying) {
                ModelList list = host.list();
                long now = System.nanoTime();
                if (!list.equals(surveyed)
                        || now - surveyedAllNanos >= (disks.isLarge() ? ALL_FRESH_NANOS : FRESH_NANOS)) {
                    disks.refresh(_ -> true);
                    surveyedAllNanos = System.nanoTime();
                    surveyedNanos = surveyedAllNanos;
                } else if (now - surveyedNanos >= FRESH_NANOS) {
                    disks.refresh(changing()::contains);
                    surveyedNanos = System.nanoTime();
                }
                surveyed = list;
            }
        }
        return disks.known();
    }

    /** The machines whose last report will not hold for long: those that fetch, and those that have not told since they came back. */
    private Set<NodeId> changing() {
        CopyPlan plan = host.plan(disks.known());
        return plan.disks().stream()
                .filter(disk -> disk.state() == MemberDisk.State.UNHEARD
                        || disk.isOn()
                                && (disk.id().equals(host.book().machine())
                                        || disk.report().pulls().stream().anyMatch(pull -> !pull.failed())
                                        || disk.report().held().stream().anyMatch(held -> held.owedBytes() > 0)
                                        || plan.dutiesOf(disk.id()).stream()
                                                .flatMap(root -> plan.model(root).stream())
                                                .anyMatch(files -> !disk.hasWhole(files))))
                .map(MemberDisk::id)
                .collect(Collectors.toSet());
    }

    SharedSurvey answer(AskSurvey question) {
        List<MemberDisk> all = own(question.isWatched());
        synchronized (published) {
            boolean isOurs = question.known() >= firstVersion && question.known() <= version;
            version++;
            var changed = new HashMap<NodeId, Row>();
            published.keySet().retainAll(all.stream().map(MemberDisk::id).collect(Collectors.toSet()));
            for (MemberDisk disk : all) {
                Row row = Row.of(disk);
                Versioned now = published.get(disk.id()) instanceof Versioned last && last.row.equals(row)
                        ? last
                        : new Versioned(row, version);
                published.put(disk.id(), now);
                if (!isOurs || now.version > question.known()) {
                    changed.put(disk.id(), row);
                }
            }
            return new SharedSurvey(version, changed);
        }
    }

    /**
     * Returns null if the controller keeps no survey. One that is only late leaves the member with its last answer, since thirty
     * members that surveyed in its place would make it later.
     */
    private @Nullable List<MemberDisk> askKeeper(NodeId keeper, boolean isWatched) {
        synchronized (asking) {
            ModelList list = host.list();
            if (!isWatched || !list.equals(watched) || System.nanoTime() - watchedNanos >= FRESH_NANOS) {
                DiskMessage reply = disks.ask(keeper, new AskSurvey(receivedVersion, isWatched));
                if (reply != null && reply.attachment() instanceof SharedSurvey news) {
                    received.putAll(news.changed());
                    receivedVersion = news.version();
                }
                if (isWatched) {
                    watched = list;
                    watchedNanos = System.nanoTime();
                }
            }
            List<MemberDisk> own = disks.known();
            received.keySet().retainAll(own.stream().map(MemberDisk::id).collect(Collectors.toSet()));
            return own.stream()
                    .map(disk -> disk.id().equals(host.book().machine())
                                    || !(received.get(disk.id()) instanceof Row row)
                                    || row.told().report().equals(DiskReport.NONE) && disk.isOn()
                            ? disk
                            : new MemberDisk(
                                    disk.member(),
                                    disk.state() == MemberDisk.State.OFF
                                                    && disk.id().equals(keeper)
                                            ? disk.state()
                                            : row.state(),
                                    row.state() == MemberDisk.State.OFF ? row.offSinceMillis() : disk.offSinceMillis(),
                                    row.told().report(),
                                    row.told().intent()))
                    .toList();
        }
    }
}
