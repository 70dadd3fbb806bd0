package shoal.core.models;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Backoff;
import shoal.codec.base.Hash256;
import shoal.codec.base.ModelName;
import shoal.codec.base.StateMachine;

/**
 * Keeps one machine's disk in step with the swarm's list. In each turn it looks at both, and hands out the chores that follow: it describes
 * what {@code up} has named, brings what is due, and frees the rest. It repeats ever less often while something is left, and then rests.
 */
public final class DiskKeeper implements StateMachine<DiskKeeper.Input, DiskKeeper.Effect> {
    private static final Backoff RETRIES = Backoff.of(Duration.ofMillis(100), Duration.ofSeconds(30));

    /** A machine that has just started is told its own layers within this time, and those go before its copy of a whole model. */
    private static final long LAYERS_FIRST_NANOS = Duration.ofSeconds(2).toNanos();

    /** A file here that is or was in the list. */
    public interface Claim {
        Hash256 root();

        /** Of a model that had it. That name's entry tells later why it has left the list. */
        String name();
    }

    public sealed interface Input {
        /** @param doubts whether pieces may have been lost, or the machine's duties have changed */
        record Stirred(boolean doubts) implements Input {}

        /** A file has changed or gone. If {@code up} has named it, the list follows it, as at a start. */
        record Changed() implements Input {}

        /** Someone waits for the next turn. */
        record Hurry() implements Input {}

        /**
         * @param kept the files of the models that stay loaded
         * @param pulling the names of this machine's running pulls, as {@link ModelName#plain} gives them
         * @param usedByPulls the files that those may share, or whose safetensors they may
         * @param loaded the files of which layers are in this machine's memory
         */
        record Looked(
                ModelList list,
                Set<String> kept,
                boolean isOwner,
                List<? extends Claim> claims,
                Set<String> pulling,
                Set<Hash256> usedByPulls,
                Set<Hash256> loaded)
                implements Input {}

        record Worked(Set<Chore> undone) implements Input {}

        /** A {@link Chore.Bring} has ended. */
        record Brought(ModelFiles files, boolean isWhole) implements Input {}

        record Tick() implements Input {}
    }

    public sealed interface Effect {
        record Look() implements Effect {}

        /** Do them in their order. One's trouble holds up no other. */
        record Work(List<Chore> chores) implements Effect {}
    }

    public sealed interface Chore {
        /** Hash a file that {@code up} has linked, and list it. */
        record Describe(ModelEntry entry) implements Chore {}

        /** Serve a model's files again if the store has forgotten them. */
        record Restore(ModelEntry entry, ModelFiles files) implements Chore {}

        record FreeSources(Hash256 root) implements Chore {}

        /** Note that the list has a file under this name. */
        record Note(Hash256 root, String name) implements Chore {}

        /** Begin to fetch this machine's part, and keep that from eviction. */
        record Bring(ModelFiles files, boolean isKept) implements Chore {}

        record Release(ModelFiles files) implements Chore {}

        record StopFetching(Hash256 root) implements Chore {}

        /** Leave the file to its user. */
        record Forget(Claim claim) implements Chore {}

        record Free(Claim claim) implements Chore {}

        /** The turn's last chore, since what was freed may be the room that the list needs. */
        record Save() implements Chore {}
    }

    private final List<Effect> effects = new ArrayList<>();

    /** The files of {@code up} that this start has looked at. */
    private final Set<String> described = new HashSet<>();

    /** Whether a file has changed during this turn, which may then have described its old bytes. */
    private boolean hasChanged;

    private final Set<ModelFiles> held = new LinkedHashSet<>();
    private final Set<ModelFiles> whole = new HashSet<>();

    /** Those that may still write, whether they are held or not. */
    private final Set<ModelFiles> bringing = new HashSet<>();

    private final long copiesFromNanos;
    private List<Chore> chores = new ArrayList<>();
    private long dueNanos;
    private int attempts;
    private boolean isInTurn;
    private boolean isDone;

    public DiskKeeper(long nowNanos) {
        dueNanos = nowNanos + RETRIES.nanos(0);
        copiesFromNanos = nowNanos + LAYERS_FIRST_NANOS;
    }

    /** Where several names have the same weights, the shares of the newest hold. */
    public static Map<Hash256, ModelFiles> newest(List<ModelEntry> entries) {
        return entries.stream()
                .sorted(Comparator.comparingLong(ModelEntry::stamp))
                .flatMap(entry -> Stream.ofNullable(entry.files()))
                .collect(Collectors.toMap(ModelFiles::root, files -> files, (_, later) -> later, LinkedHashMap::new));
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        switch (input) {
            case Input.Stirred(boolean doubts) -> {
                whole.removeIf(_ -> doubts);
                attempts = 0;
                retry(nowNanos);
            }
            case Input.Changed() -> {
                described.clear();
                hasChanged = true;
            }
            case Input.Hurry() -> dueNanos = nowNanos;
            case Input.Looked disk -> {
                hasChanged = false;
                plan(disk, nowNanos);
            }
            case Input.Worked(Set<Chore> undone) -> worked(undone, nowNanos);
            case Input.Brought(ModelFiles files, boolean isWhole) -> {
                bringing.remove(files);
                if (isWhole && held.contains(files)) { // One that was released has stopped early.
                    whole.add(files);
                    attempts = 0;
                }
                retry(nowNanos);
            }
            case Input.Tick() -> {}
        }
        if (!isInTurn && nowNanos >= dueNanos) {
            isInTurn = true;
            isDone = false;
            chores = new ArrayList<>();
            dueNanos = Long.MAX_VALUE;
            effects.add(new Effect.Look());
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return isInTurn ? Long.MAX_VALUE : dueNanos;
    }

    private void retry(long nowNanos) {
        dueNanos = Math.min(dueNanos, nowNanos + RETRIES.nanos(attempts++));
    }

    private void worked(Set<Chore> undone, long nowNanos) {
        isInTurn = false;
        for (Chore chore : chores) {
            if (chore instanceof Chore.Describe(ModelEntry entry) && !undone.contains(chore)) {
                if (!hasChanged) {
                    described.add(entry.file());
                }
            } else if (chore instanceof Chore.Bring(ModelFiles files, boolean _) && undone.contains(chore)) {
                bringing.remove(files);
            }
        }
        if (!isDone || !undone.isEmpty()) {
            retry(nowNanos);
        }
    }

    private void plan(Input.Looked disk, long nowNanos) {
        isDone = true;
        Predicate<ModelEntry> isLinked = entry -> disk.isOwner && disk.kept.contains(entry.file());
        var used = new LinkedHashMap<Hash256, String>();
        for (ModelEntry entry : disk.list.listed()) {
            if (entry.files() instanceof ModelFiles files) {
                files.all().forEach(file -> used.put(file.piecesRoot(), entry.name()));
                if (!isLinked.test(entry)) {
                    chores.add(new Chore.Restore(entry, files));
                }
                if (entry.sourcesFreed()) {
                    addIf(!disk.usedByPulls.contains(files.root()), new Chore.FreeSources(files.root()));
                }
            }
        }
        used.forEach((root, name) -> chores.add(new Chore.Note(root, name)));
        hold(
                disk.list.listed().stream()
                        .filter(entry -> entry.state() == ModelEntry.State.PULLED || disk.kept.contains(entry.file()))
                        .filter(isLinked.negate())
                        .toList(),
                disk.kept,
                nowNanos);
        disk.claims.stream().filter(claim -> !used.containsKey(claim.root())).forEach(claim -> free(claim, disk));
        disk.list.listed().stream()
                .filter(isLinked.and(entry -> !described.contains(entry.file())))
                .forEach(entry -> chores.add(new Chore.Describe(entry)));
        chores.add(new Chore.Save());
        effects.add(new Effect.Work(List.copyOf(chores)));
    }

    /** Else it is left for a later turn. */
    private void addIf(boolean may, Chore chore) {
        isDone &= may;
        if (may) {
            chores.add(chore);
        }
    }

    private void hold(List<ModelEntry> entries, Set<String> kept, long nowNanos) {
        Collection<ModelFiles> wanted = newest(entries).values();
        held.stream().filter(files -> !wanted.contains(files)).forEach(files -> chores.add(new Chore.Release(files)));
        held.retainAll(wanted);
        whole.retainAll(wanted);
        for (ModelFiles files : wanted) {
            boolean isKept =
                    entries.stream().anyMatch(entry -> kept.contains(entry.file()) && files.equals(entry.files()));
            if (isKept && nowNanos < copiesFromNanos) {
                dueNanos = Math.min(dueNanos, copiesFromNanos);
            } else if (!whole.contains(files) && bringing.add(files)) {
                held.add(files);
                chores.add(new Chore.Bring(files, isKept));
            }
        }
    }

    private void free(Claim claim, Input.Looked disk) {
        if (disk.pulling.contains(ModelName.plain(claim.name()))) {
            isDone = false; // A pull claims its files before it lists them.
            return;
        }
        if (!(disk.list.find(claim.name()).orElse(null) instanceof ModelEntry last)) {
            return; // It is from another swarm, or the list is yet to come.
        }
        boolean wasOfUp = last.state() == ModelEntry.State.DROPPED || last.state() == ModelEntry.State.NAMED;
        if (wasOfUp && disk.isOwner) {
            chores.add(new Chore.Forget(claim));
        } else if (disk.list.listed().stream()
                .anyMatch(entry -> entry.files() == null && (wasOfUp || entry.equals(last)))) {
            return; // It may be listed again once the owner has hashed it, which the list's next change will tell.
        } else if (disk.loaded.contains(claim.root()) || disk.usedByPulls.contains(claim.root())) {
            isDone = false; // A pull claims its files last, and may share them or their safetensors with this model.
        } else {
            chores.add(new Chore.StopFetching(claim.root()));
            addIf(
                    bringing.stream()
                            .flatMap(files -> files.all().stream())
                            .noneMatch(file -> file.piecesRoot().equals(claim.root())),
                    new Chore.Free(claim));
        }
    }
}
