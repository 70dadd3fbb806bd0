package shoal.core.models;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Backoff;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Overlays;

/**
 * Makes one machine follow the {@link CopyPlan}: it takes up the copies that the plan gives it, and deletes those that others have taken
 * over. A machine that knows all disks also reminds the others of theirs, so the members of a large swarm need not look by themselves.
 */
public final class MirrorController implements StateMachine<MirrorController.Input, MirrorController.Effect> {
    /** News comes in bursts, such as all members' reports after a pull. */
    private static final long GATHER_NANOS = Duration.ofMillis(100).toNanos();

    /** A mirror is replaced at most so long after {@link CopyPlan#REPLACE_AFTER}. */
    private static final Duration REST = Duration.ofMinutes(10);

    /** A new keeper cannot remind a mirror that it has never heard of, so each mirror also asks by itself. */
    private static final Duration MIRRORS_REST = Duration.ofHours(1);

    /** Reports can overtake each other, so a keeper asks the sources and mirrors again even if they seem to be in order. */
    private static final Duration RECHECK = Duration.ofHours(1);

    private static final Backoff RETRIES = Backoff.of(Duration.ofSeconds(1), REST);

    /** A machine's part in the survey of all disks. */
    public enum Part {
        /** The members report to it. In a small swarm each machine is one. */
        KEEPER,
        /** It may be next, and no event tells it when the keeper has come to count as off. */
        CONTROLLER,
        MEMBER
    }

    public sealed interface Input {
        /** A disk, a machine's presence, the roster or the list has changed. */
        record Stirred() implements Input {}

        /**
         * @param plan null if this machine has no part in it, or could not make it
         */
        record Planned(@Nullable CopyPlan plan, Part part) implements Input {}

        /** @param isGone false if the copy is still in use, or still needed */
        record Dropped(Hash256 weights, boolean isGone) implements Input {}

        record Tick() implements Input {}
    }

    public sealed interface Effect {
        record Plan() implements Effect {}

        /**
         * @param duties the weights of the models to copy from now on
         * @param mirrored as {@link DiskIntent#mirrored}. Store them, and tell the others
         */
        record Mirror(Set<Hash256> duties, Set<Hash256> mirrored) implements Effect {}

        /**
         * Evict the copy of a model that others mirror now. The plan may be old, so this asks first, as each eviction does.
         *
         * @param surplus the weights, and the projector unless another duty has it. Each member that computes keeps the overlays
         */
        record Drop(ModelFiles files, List<FileEntry> surplus) implements Effect {}

        /** Exchange reports with a machine, and have it look at the plan. */
        record Remind(NodeId machine) implements Effect {}
    }

    private final NodeId self;
    private final List<Effect> effects = new ArrayList<>();
    private final Map<Hash256, Surplus> dropping = new HashMap<>();
    private Set<Hash256> duties = Set.of();
    private Set<Hash256> mirrored;
    private long dueNanos = Long.MAX_VALUE;
    private int attempts;
    private boolean isPlanning;

    /** The duties that other machines have not taken up. Two machines that disagree remind each other ever less often. */
    private Map<NodeId, Set<Hash256>> behind = Map.of();

    private long remindNanos;
    private long recheckNanos = Long.MAX_VALUE;
    private int reminders;

    /** A copy that could not be deleted is tried ever less often, whatever other news comes. */
    private record Surplus(int failures, long retryNanos) {}

    /** @param mirrored as this machine has stored them */
    public MirrorController(NodeId self, Set<Hash256> mirrored) {
        this.self = self;
        this.mirrored = Set.copyOf(mirrored);
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        switch (input) {
            case Input.Stirred() -> {
                attempts = 0;
                dueNanos = Math.min(dueNanos, nowNanos + GATHER_NANOS);
            }
            case Input.Planned(CopyPlan plan, Part part) -> {
                isPlanning = false;
                boolean isSettled = plan == null ? mirrored.isEmpty() : follow(plan, part == Part.KEEPER, nowNanos);
                if (!isSettled || part == Part.CONTROLLER) {
                    dueNanos = Math.min(dueNanos, nowNanos + RETRIES.nanos(attempts++));
                } else if (part == Part.KEEPER || !mirrored.isEmpty()) {
                    dueNanos = Math.min(dueNanos, nowNanos + (part == Part.KEEPER ? REST : MIRRORS_REST).toNanos());
                }
            }
            case Input.Dropped(Hash256 weights, boolean isGone) -> {
                int failures = dropping.remove(weights) instanceof Surplus last ? last.failures : 0;
                if (!isGone) {
                    dropping.put(weights, new Surplus(failures + 1, nowNanos + RETRIES.nanos(failures)));
                } else {
                    var rest = new HashSet<>(mirrored);
                    rest.remove(weights);
                    take(duties, rest);
                }
            }
            case Input.Tick() -> {}
        }
        if (!isPlanning && nowNanos >= dueNanos) {
            isPlanning = true;
            dueNanos = Long.MAX_VALUE;
            effects.add(new Effect.Plan());
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return isPlanning ? Long.MAX_VALUE : dueNanos;
    }

    /** Returns whether nothing is left to do. */
    private boolean follow(CopyPlan plan, boolean knowsAll, long nowNanos) {
        var stillListed = new HashSet<>(mirrored);
        stillListed.removeIf(weights -> plan.model(weights).isEmpty());
        take(plan.dutiesOf(self), stillListed);
        for (Hash256 weights : mirrored.stream().sorted().toList()) {
            ModelFiles files = plan.model(weights).orElseThrow();
            Surplus last = dropping.getOrDefault(weights, new Surplus(0, nowNanos));
            if (nowNanos >= last.retryNanos && plan.isRelieved(self, files)) {
                dropping.put(weights, new Surplus(last.failures, Long.MAX_VALUE));
                effects.add(new Effect.Drop(files, surplus(plan, files)));
            }
        }
        if (knowsAll) {
            remind(plan, nowNanos);
        }
        return mirrored.equals(duties) && (!knowsAll || behind.isEmpty());
    }

    private List<FileEntry> surplus(CopyPlan plan, ModelFiles files) {
        Set<Hash256> needed = duties.stream()
                .flatMap(weights -> plan.model(weights).stream())
                .flatMap(other -> other.all().stream())
                .map(FileEntry::piecesRoot)
                .collect(Collectors.toSet());
        return files.with(Overlays.NONE).all().stream()
                .filter(file -> !needed.contains(file.piecesRoot()))
                .toList();
    }

    private void take(Set<Hash256> nextDuties, Set<Hash256> noted) {
        var all = new HashSet<>(noted);
        all.addAll(nextDuties);
        if (!nextDuties.equals(duties) || !all.equals(mirrored)) {
            duties = Set.copyOf(nextDuties);
            mirrored = Set.copyOf(all);
            effects.add(new Effect.Mirror(duties, mirrored));
        }
    }

    /** A mirror counts as behind until its copy is whole, since its reply may show that it cannot do the job, or has given it up. */
    private static boolean isBehind(MemberDisk disk, Set<Hash256> due, CopyPlan plan) {
        if (plan.isLostSource(
                disk.id())) { // It may have the file again, and its report of that may have been overtaken.
            return disk.state() != MemberDisk.State.OFF;
        }
        if (!disk.isOn()) {
            return disk.state() == MemberDisk.State.UNHEARD && !due.isEmpty();
        }
        DiskIntent intent = disk.intent();
        return (!intent.mirrored().containsAll(due)
                || intent.mirrored().stream()
                        .flatMap(weights -> plan.model(weights).stream())
                        .anyMatch(files -> due.contains(files.root())
                                ? !disk.hasWhole(files)
                                : plan.isRelieved(disk.id(), files)));
    }

    private void remind(CopyPlan plan, long nowNanos) {
        var now = new HashMap<NodeId, Set<Hash256>>();
        var late = new ArrayList<NodeId>();
        for (MemberDisk disk : plan.disks()) {
            Set<Hash256> due = plan.dutiesOf(disk.id());
            if (!disk.id().equals(self) && isBehind(disk, due, plan)) {
                now.put(disk.id(), due);
                late.add(disk.id());
            }
        }
        if (!behind.entrySet().containsAll(now.entrySet())) {
            reminders = 0;
            remindNanos = nowNanos;
        }
        behind = now;
        if (nowNanos >= remindNanos) {
            remindNanos = nowNanos + RETRIES.nanos(reminders++);
            late.forEach(machine -> effects.add(new Effect.Remind(machine)));
        }
        if (nowNanos >= recheckNanos) {
            plan.disks().stream()
                    .filter(disk ->
                            disk.isOn() && !disk.id().equals(self) && !late.contains(disk.id()) && plan.countsOn(disk))
                    .forEach(disk -> effects.add(new Effect.Remind(disk.id())));
            recheckNanos = Long.MAX_VALUE;
        }
        recheckNanos = Math.min(recheckNanos, nowNanos + RECHECK.toNanos());
    }
}
