package shoal.core.models;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BinaryOperator;
import java.util.stream.Stream;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.ModelName;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Right;

/**
 * A swarm's models by name: a map of last-writer-wins registers with tombstones. Machines that have merged the same changes have the
 * same list, in whatever order they came.
 *
 * @param entries one for each name, tombstones included, by name
 */
public record ModelList(List<ModelEntry> entries) {
    /** A member needs this right to change the list. */
    public static final Right TO_CHANGE = Right.COMPUTE;

    public static final int MAX_BYTES = MembershipFrame.Models.MAX_BYTES;

    private static final Comparator<ModelEntry> NEWER = Comparator.comparingLong(ModelEntry::stamp)
            .thenComparing(ModelEntry::state)
            .thenComparing(entry -> !entry.withheld())
            .thenComparingLong(ModelEntry::revision)
            .thenComparing(ModelEntry::toBytes, Arrays::compare);

    public static final ModelList EMPTY = new ModelList(List.of());

    public ModelList {
        var newest = new TreeMap<String, ModelEntry>();
        entries.forEach(entry -> newest.merge(ModelName.plain(entry.name()), entry, BinaryOperator.maxBy(NEWER)));
        entries = List.copyOf(newest.values());
    }

    public ModelList merge(ModelList other) {
        return new ModelList(
                Stream.concat(entries.stream(), other.entries.stream()).toList());
    }

    /** Without the entries whose numbers leave no room for a later change. */
    public ModelList plausibleAt(long nowMillis) {
        long most = nowMillis + Duration.ofDays(100 * 365).toMillis();
        return new ModelList(entries.stream()
                .filter(entry -> entry.stamp() <= most && entry.revision() <= most)
                .toList());
    }

    /** It may be a tombstone. */
    public Optional<ModelEntry> find(String name) {
        return entries.stream()
                .filter(entry -> ModelName.areSame(entry.name(), name))
                .findFirst();
    }

    public List<ModelEntry> listed() {
        return entries.stream().filter(ModelEntry::isListed).toList();
    }

    /** The stamp of a change that is made now. It wins over the name's entry, even if this machine's clock is behind. */
    public long stampFor(String name, long nowMillis) {
        return Math.max(nowMillis, find(name).map(entry -> entry.stamp() + 1).orElse(1L));
    }

    /** The list as another swarm takes it over: its removals, and the models whose files are known. */
    public ModelList inherited() {
        return new ModelList(entries.stream()
                .filter(entry -> !entry.isListed() || entry.files() != null)
                .map(entry -> entry.isListed() ? entry.inherited() : entry)
                .toList());
    }

    /** What the members of a private swarm are told. */
    public ModelList withoutTexts() {
        return new ModelList(entries.stream().map(ModelEntry::withoutTexts).toList());
    }

    /** Whether a model that {@code up} has named was neither removed nor replaced since. */
    public boolean stillHas(String file, ModelPreset preset) {
        return find(nameOf(file, preset))
                .map(entry -> entry.isListed() && entry.file().equals(file))
                .orElse(true);
    }

    public static String nameOf(String file, ModelPreset preset) {
        return preset.names().isEmpty() ? file : preset.names().getFirst();
    }

    /**
     * The list after {@code up} has named these models, and so dropped those that it named before.
     *
     * @param presets by the models' files
     */
    public ModelList naming(Map<String, ModelPreset> presets, long nowMillis) {
        var changes = new HashMap<String, ModelEntry>();
        entries.stream()
                .filter(entry -> entry.state() == ModelEntry.State.NAMED)
                .forEach(entry -> changes.put(
                        ModelName.plain(entry.name()),
                        ModelEntry.tombstone(entry.name(), entry.stamp() + 1, ModelEntry.State.DROPPED)));
        presets.forEach((file, preset) -> changes.put(
                ModelName.plain(nameOf(file, preset)), named(file, preset, stampFor(nameOf(file, preset), nowMillis))));
        return merge(new ModelList(List.copyOf(changes.values())));
    }

    /** The list after {@code up} has gone on with these models. A removal that this machine has not heard of yet will still hold. */
    public ModelList resuming(Map<String, ModelPreset> presets) {
        var changes = new ArrayList<ModelEntry>();
        presets.forEach((file, preset) -> changes.add(find(nameOf(file, preset))
                .map(entry -> entry.withPreset(preset))
                .orElseGet(() -> named(file, preset, 0))));
        return merge(new ModelList(changes));
    }

    /** The list after these files may have changed. No member takes the old weights for them while the owner hashes the new ones. */
    public ModelList withoutFilesOf(Set<String> files) {
        return merge(new ModelList(listed().stream()
                .filter(entry -> files.contains(entry.file()) && entry.files() != null)
                .map(entry -> entry.withFiles(null))
                .toList()));
    }

    private ModelEntry named(String file, ModelPreset preset, long stamp) {
        String name = nameOf(file, preset);
        Optional<ModelEntry> earlier = find(name).filter(ModelEntry::isListed);
        return new ModelEntry(
                name,
                stamp,
                0,
                earlier.map(ModelEntry::state).orElse(ModelEntry.State.NAMED),
                file,
                name,
                preset,
                false,
                earlier.map(ModelEntry::files).orElse(null),
                false);
    }

    public byte[] toBytes() {
        var out = new ByteWriter();
        ModelFieldCodec.putList(out, entries, entry -> out.putSizedBytes(entry.toBytes()));
        return out.toBytes();
    }

    /** @throws MalformedException if it is none */
    public static ModelList parse(byte[] bytes) {
        var in = new ByteCursor(bytes);
        return new ModelList(ModelFieldCodec.list(in, () -> ModelEntry.parse(in.readSizedBytes("entry", MAX_BYTES))));
    }
}
