package shoal.testkit.cluster;

import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.ModelPreset;
import shoal.core.models.DiskKeeper;
import shoal.core.models.DiskReport;
import shoal.core.models.DiskSurvey;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.core.models.Pulls;
import shoal.core.swarm.Bitfield;

/** One machine's real {@link Pulls} and {@link DiskKeeper}. Its list and its disk's report travel with each exchange of reports. */
final class SimDisk {
    /** What outlasts the process. */
    static final class Stored {
        final Map<Hash256, File> files = new LinkedHashMap<>();
        final Map<String, Long> pulls = new LinkedHashMap<>();
        ModelList list = ModelList.EMPTY;
    }

    record File(Hash256 root, String name, List<String> paths) implements DiskKeeper.Claim {}

    private static final int REPLY_MILLIS = 3_000;

    final Stored stored;

    private final SimModelLifecycle machine;
    private final SimModels models;
    private final SimProcess process;
    private final Pulls pulls;
    private final Consumer<Pulls.Input> pulling;
    private final Consumer<DiskKeeper.Input> keeper;
    private final Map<Long, Pulls.Input.Begin> runs = new HashMap<>();
    private final Set<Long> cancelled = new HashSet<>();

    SimDisk(SimModelLifecycle machine, SimModels models, Stored stored) {
        this.machine = machine;
        this.models = models;
        this.stored = stored;
        process = machine.host.process();
        pulls = new Pulls(machine.host.id);
        pulling = process.drive(pulls, new Pulls.Input.Listed(ModelList.EMPTY), this::carryOut);
        keeper = process.drive(new DiskKeeper(process.nowNanos()), new DiskKeeper.Input.Tick(), this::carryOut);
    }

    void start() {
        pulling.accept(new Pulls.Input.Listed(stored.list));
        new LinkedHashMap<>(stored.pulls).forEach(this::begin);
        keeper.accept(new DiskKeeper.Input.Stirred(false));
    }

    void pull(String name) {
        process.run(() -> {
            if (pulls.running(name).isEmpty()) {
                begin(name, stamp(name));
            }
        });
    }

    void remove(String name) {
        process.run(
                () -> merge(new ModelList(List.of(ModelEntry.tombstone(name, stamp(name), ModelEntry.State.REMOVED)))));
    }

    /** Each machine's clock is wrong in its own way. */
    private long stamp(String name) {
        return stored.list.stampFor(name, process.nowNanos() / 1_000_000 + 1_000L * machine.host.number);
    }

    private void begin(String name, long stamp) {
        var begin = new Pulls.Input.Begin(runs.size(), name, stamp, false);
        runs.put(begin.run(), begin);
        stored.pulls.put(name, stamp);
        pulling.accept(begin);
    }

    void merge(ModelList other) {
        ModelList merged = stored.list.merge(other);
        if (!merged.equals(stored.list)) {
            stored.list = merged;
            pulling.accept(new Pulls.Input.Listed(merged));
            keeper.accept(new DiskKeeper.Input.Stirred(true));
            process.after(0, () -> machine.confirm(() -> {}));
        }
    }

    DiskReport report() {
        return new DiskReport(
                0,
                0,
                Stream.concat(
                                Stream.of(models.files.heldBy(machine.host)),
                                stored.files.keySet().stream()
                                        .map(root -> new DiskReport.Held(root, Bitfield.all(1), 1, 0, 0, 0, "")))
                        .toList(),
                pulls.reports());
    }

    /** Whether no pull is left, and the disk has just the listed models that it should. */
    boolean isInOrder() {
        Map<Hash256, ModelFiles> listed = DiskKeeper.newest(stored.list.listed());
        return stored.pulls.isEmpty()
                && pulls.reports().isEmpty()
                && listed.keySet().containsAll(stored.files.keySet())
                && listed.values().stream()
                        .allMatch(files -> stored.files.containsKey(files.root())
                                || !files.keepers().contains(machine.host.id) && !(isMirror() && isInReach(files)));
    }

    private boolean isMirror() {
        return machine.host.number == 1;
    }

    private boolean isInReach(ModelFiles files) {
        return machine.inReach().anyMatch(other -> other.disk.stored.files.containsKey(files.root()));
    }

    private void carryOut(Pulls.Effect effect) {
        machine.host.cluster.reach(effect.getClass());
        Pulls.Input.Begin run = Objects.requireNonNull(runs.get(effect.run()));
        switch (effect) {
            case Pulls.Effect.Ask _ -> survey(survey -> pulling.accept(new Pulls.Input.Surveyed(run.run(), survey)));
            case Pulls.Effect.Acquire _ -> {
                models.acquisitions++;
                process.after(models.random.nextInt(4_000, 8_000), () -> finish(run));
            }
            case Pulls.Effect.Cancel _ -> cancelled.add(run.run());
            case Pulls.Effect.Discard _ -> pulling.accept(new Pulls.Input.Discarded(run.run()));
            case Pulls.Effect.Forget _ -> stored.pulls.remove(run.name(), run.stamp());
            case Pulls.Effect.Over _ -> {}
        }
    }

    /** Asks each member for its report, as the product does, and goes on without those that are silent. */
    private void survey(Consumer<DiskSurvey> then) {
        var replies = new HashMap<NodeId, DiskReport>();
        List<SimHost> others =
                models.takingPart().filter(host -> host != machine.host).toList();
        var ends = new ArrayDeque<Runnable>(List.of(() -> machine.confirm(
                () -> then.accept(machine.clusterState().survey(stored.list).withReplies(replies)))));
        Runnable end = () -> Stream.ofNullable(ends.poll()).forEach(Runnable::run);
        for (SimHost other : others) {
            SimStreams.End stream = machine.host.cluster.streams.open(machine.host, other, models.random);
            stream.send(far -> {
                if (models.machines.get(other) instanceof SimModelLifecycle asked) {
                    DiskReport report = asked.disk.report();
                    far.send(_ -> {
                        stream.close();
                        replies.put(other.id, report);
                        if (replies.size() == others.size()) {
                            end.run();
                        }
                    });
                }
            });
        }
        process.after(others.isEmpty() ? 0 : REPLY_MILLIS, end);
    }

    private void finish(Pulls.Input.Begin run) {
        boolean isCancelled = cancelled.contains(run.run());
        if (!isCancelled) {
            Hash256 root = Hash256.sha256((run.name() + run.stamp()).getBytes(StandardCharsets.UTF_8));
            stored.files.put(root, new File(root, run.name(), List.of(run.name())));
            var files = new ModelFiles(
                    new FileEntry(root, root, "weights.gguf", 1),
                    null,
                    new ModelFiles.Facts("hash", "", 1, 1, 1, "", List.of()),
                    List.of(),
                    List.of(new ModelFiles.Share(machine.host.id, new LayerRange(0, 0))));
            merge(new ModelList(List.of(ModelEntry.of(run.name(), run.stamp(), run.name(), ModelPreset.NONE, files))));
        }
        pulling.accept(new Pulls.Input.Ended(run.run(), isCancelled ? "cancelled" : "", false));
    }

    private void carryOut(DiskKeeper.Effect effect) {
        switch (effect) {
            case DiskKeeper.Effect.Look() ->
                keeper.accept(new DiskKeeper.Input.Looked(
                        stored.list,
                        Set.of(),
                        false,
                        List.copyOf(stored.files.values()),
                        pulls.runningNames(),
                        Set.of(),
                        Set.of()));
            case DiskKeeper.Effect.Work(List<DiskKeeper.Chore> chores) -> {
                chores.forEach(this::work);
                process.after(models.random.nextInt(200), () -> keeper.accept(new DiskKeeper.Input.Worked(Set.of())));
            }
        }
    }

    private void work(DiskKeeper.Chore chore) {
        if (chore instanceof DiskKeeper.Chore.Free(DiskKeeper.Claim claim)) {
            Violation.unless(
                    !DiskKeeper.newest(stored.list.listed()).containsKey(claim.root()),
                    "a listed model's file is freed");
            stored.files.remove(claim.root());
        } else if (chore instanceof DiskKeeper.Chore.Bring(ModelFiles files, boolean _)) {
            String name = stored.list.listed().stream()
                    .filter(entry -> files.equals(entry.files()))
                    .findFirst()
                    .orElseThrow()
                    .name();
            process.after(models.random.nextInt(2_000), () -> {
                if (isMirror() && isInReach(files)) {
                    stored.files.putIfAbsent(files.root(), new File(files.root(), name, List.of()));
                }
                keeper.accept(
                        new DiskKeeper.Input.Brought(files, !isMirror() || stored.files.containsKey(files.root())));
            });
        }
    }
}
