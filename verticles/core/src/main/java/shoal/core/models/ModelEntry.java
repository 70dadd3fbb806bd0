package shoal.core.models;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.ModelName;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Overlays;

/**
 * The last change to one name of a swarm's list.
 *
 * @param stamp when a person made it, in milliseconds since 1970; 0 for a model that an earlier version's {@code up} has named
 * @param revision counts what machines have added since, which thus never undoes a person's later change
 * @param file the name by which coordinators know the model
 * @param source what was pulled or named; a copy has that of its original
 * @param withheld whether the preset lacks all but its names, as on the members of a private swarm
 * @param files null while the owner's machine has not hashed a named model, and for one that is gone
 * @param sourcesFreed whether the safetensors of its conversion are to be deleted
 */
public record ModelEntry(
        String name,
        long stamp,
        long revision,
        State state,
        String file,
        String source,
        ModelPreset preset,
        boolean withheld,
        @Nullable ModelFiles files,
        boolean sourcesFreed) {
    public static final int MAX_NAME_BYTES = 4096;

    /** A state's place in this list is its number on the wire. */
    public enum State {
        /** It stays until it is removed. */
        PULLED,
        /** It stays until it is removed, or {@code up} names others. */
        NAMED,
        /** {@code up} has named others. The owner's machine keeps its file. */
        DROPPED,
        REMOVED
    }

    public ModelEntry {
        Bounds.requireText("model's name", name, MAX_NAME_BYTES);
        Bounds.requireText("model's source", source, MAX_NAME_BYTES);
        Bounds.requireRange(
                "bytes of a model's system prompt, messages and template",
                preset.toBytes().length,
                0,
                ModelPreset.MAX_BYTES);
        Metainfo.checkName(file);
    }

    /** A pulled or copied model. */
    public static ModelEntry of(String name, long stamp, String source, ModelPreset preset, ModelFiles files) {
        return new ModelEntry(
                name,
                stamp,
                0,
                State.PULLED,
                fileOf(name, stamp),
                source,
                preset.withNames(List.of(name)),
                false,
                files,
                false);
    }

    public static ModelEntry tombstone(String name, long stamp, State state) {
        return new ModelEntry(name, stamp, 0, state, "gone", "", ModelPreset.NONE, false, null, false);
    }

    /** A file name that needs no agreement with other machines, and changes when the name is given to another model. */
    public static String fileOf(String name, long stamp) {
        String stem = ModelName.withoutFolders(name)
                .replaceAll("(?i)\\.gguf$|:latest$", "")
                .replaceAll("[^\\w.]+", "-")
                .replaceFirst("^[.-]+", "");
        return (stem.isEmpty() ? "model" : stem.substring(0, Math.min(64, stem.length()))) + "-"
                + Hash256.sha256((stamp + name).getBytes(StandardCharsets.UTF_8))
                        .toShortHex() + ".gguf";
    }

    public boolean isListed() {
        return state == State.PULLED || state == State.NAMED;
    }

    public boolean isCopy() {
        return !source.equals(name);
    }

    /** A new entry that also answers to these names. */
    public ModelEntry alsoNamed(List<String> others) {
        List<String> all =
                Stream.concat(Stream.of(name), others.stream()).distinct().toList();
        return new ModelEntry(
                name, stamp, revision, state, file, source, preset.withNames(all), withheld, files, sourcesFreed);
    }

    /** @param found null while a file that has changed is hashed anew */
    public ModelEntry withFiles(@Nullable ModelFiles found) {
        return new ModelEntry(name, stamp, revision + 1, state, file, source, preset, withheld, found, sourcesFreed);
    }

    public ModelEntry withPreset(ModelPreset other) {
        return other.equals(preset)
                ? this
                : new ModelEntry(name, stamp, revision + 1, state, file, source, other, false, files, sourcesFreed);
    }

    public ModelEntry pulledAt(long later) {
        return new ModelEntry(name, later, 0, State.PULLED, file, source, preset, withheld, files, sourcesFreed);
    }

    /** As a successor swarm has it: pulled, and with as much of its preset as this machine knows. */
    public ModelEntry inherited() {
        return new ModelEntry(
                name, stamp + 1, revision, State.PULLED, file, source, preset, false, files, sourcesFreed);
    }

    public ModelEntry withoutSources() {
        return new ModelEntry(name, stamp, revision + 1, state, file, source, preset, withheld, files, true);
    }

    ModelEntry withoutTexts() {
        return preset.changesAnswers()
                ? new ModelEntry(
                        name,
                        stamp,
                        revision,
                        state,
                        file,
                        source,
                        ModelPreset.named(preset.names()),
                        true,
                        files,
                        sourcesFreed)
                : this;
    }

    /**
     * The stored format sets the first flag for withholding for an entry with overlays, and has the true one behind
     * them.
     */
    byte[] toBytes() {
        Overlays overlays = files == null ? Overlays.NONE : files.overlays();
        var out = new ByteWriter()
                .putText(name)
                .putVarint(stamp)
                .putVarint(revision)
                .putVarint(state.ordinal());
        out.putText(file)
                .putText(source)
                .putSizedBytes(preset.toBytes())
                .putVarint(withheld || !overlays.isEmpty() ? 1 : 0)
                .putVarint(files == null ? 0 : 1);
        if (files != null) {
            files.write(out);
        }
        out.putVarint(sourcesFreed ? 1 : 0);
        return (overlays.isEmpty() ? out : overlays.write(out).putVarint(withheld ? 1 : 0)).toBytes();
    }

    static ModelEntry parse(byte[] bytes) {
        var in = new ByteCursor(bytes);
        var old = new ModelEntry(
                ModelFieldCodec.text(in),
                ModelFieldCodec.number(in),
                ModelFieldCodec.number(in),
                State.values()[(int) in.readVarint("state", 0, State.values().length - 1)],
                ModelFieldCodec.text(in),
                ModelFieldCodec.text(in),
                ModelPreset.parse(in.readSizedBytes("preset", ModelPreset.MAX_BYTES)),
                ModelFieldCodec.flag(in),
                ModelFieldCodec.flag(in) ? ModelFiles.read(in) : null,
                ModelFieldCodec.flag(in));
        if (old.files == null || in.remaining() == 0) {
            return old;
        }
        ModelFiles files = old.files.with(Overlays.read(in));
        return new ModelEntry(
                old.name,
                old.stamp,
                old.revision,
                old.state,
                old.file,
                old.source,
                old.preset,
                ModelFieldCodec.flag(in),
                files,
                old.sourcesFreed);
    }
}
