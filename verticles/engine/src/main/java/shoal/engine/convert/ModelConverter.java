package shoal.engine.convert;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.GgufWriter;
import shoal.engine.make.FileType;
import shoal.engine.make.ModelQuantizer;
import shoal.engine.make.ModelWriter;

/**
 * Converts a folder of safetensors to one GGUF file. The output depends only on the contents of the files and on the type.
 *
 * <p>A downloader calls {@link #descriptionFiles}, then {@link #weightFiles}, then {@link #convert}, and so learns of an
 * unsupported model before it fetches weights. All three refuse input with a {@link MalformedException} that gives cause and
 * remedy; the caller adds the name of the folder or repository.
 */
public final class ModelConverter {
    /** Raised whenever the same input gives other bytes. Caches of converted files use it in their keys. */
    public static final int VERSION = 3;

    /** This version does not take the tokens that the publisher bans. */
    private static final int SECOND_VERSION = 2;

    /** This version takes neither the recommended sampling nor the folder of named templates. Its files are still in use. */
    public static final int FIRST_VERSION = 1;

    /** Room for the vocabulary, and for norms and biases in F32. */
    private static final long OVERHEAD_BYTES = 64L << 20;

    /** Room for the extra bits of the output matrix, which is most of a small model. */
    private static final long OUTPUT_MATRIX_BYTES = 1L << 30;

    /** Gets the bytes written and the size of the output, on the converting thread. */
    @FunctionalInterface
    public interface Progress {
        void update(long done, long total);
    }

    /** Safetensors files that need not be on this machine. */
    public interface Weights {
        long size(String name) throws IOException;

        byte[] read(String name, long first, int count) throws IOException;
    }

    private ModelConverter() {}

    /** The types that can be written. */
    public static List<FileType> types() {
        return ModelQuantizer.TYPES;
    }

    /** Whether the converter may read a file, by its path in the model's folder. */
    public static boolean mayRead(String path) {
        return !path.contains("/") || path.equals(HfFileSelector.POOLING) || HfFileSelector.isNamedTemplate(path);
    }

    /** Selects the small files that the converter reads, from the names of all files of a folder or repository. */
    public static List<String> descriptionFiles(Collection<String> names) {
        return descriptionFiles(names, VERSION);
    }

    /** Those that an earlier version read. */
    public static List<String> descriptionFiles(Collection<String> names, int version) {
        return HfFileSelector.description(names).stream()
                .filter(name -> version > FIRST_VERSION || !HfFileSelector.isNamedTemplate(name))
                .toList();
    }

    /** Whether this version writes more than an earlier one did. It reads generation_config.json. */
    public static boolean addsTo(int version, Path folder, Collection<String> names) throws IOException {
        var files = new HfCheckpointFolder(folder, descriptionFiles(names));
        return !GenerationConfig.suppressed(files).isEmpty()
                || version == FIRST_VERSION
                        && (!files.namedTemplates().isEmpty()
                                || !GenerationConfig.sampling(files).isEmpty());
    }

    /** What to tell the user of an adapter that lies beside the weights, which may have it merged in or not; null if there is none. */
    public static @Nullable String adapterNote(Collection<String> names) {
        return names.stream()
                .filter(HfFileSelector::isAdapter)
                .findFirst()
                .map(
                        name -> "the LoRA adapter " + name
                                + " is not applied. Unless the weights beside it have it already, merge it first (PEFT's merge_and_unload).")
                .orElse(null);
    }

    /** Checks the {@link #descriptionFiles} in the folder, and returns the names of the safetensors files that are needed. */
    public static List<String> weightFiles(Path folder, Collection<String> names) throws IOException {
        var files = new HfCheckpointFolder(folder, descriptionFiles(names));
        HfCheckpoint.read(files).metadata();
        return HfFileSelector.weights(files, names);
    }

    /**
     * An upper bound of the output's size, for 16-bit weights whose rows are multiples of 32. {@link #convert} checks the exact size
     * against the free space.
     */
    public static long estimateBytes(long weightBytes, @Nullable FileType type) {
        if (type == null) {
            return weightBytes + OVERHEAD_BYTES;
        }
        double values = weightBytes / 2.0;
        double bytes = values * bytesPerValue(type.most());
        if (type.most().blockValues() > 1) {
            // A mixture adds less than two bits a value to its layers, and gives no matrix more than Q8_0.
            bytes = Math.min(bytes + values / 4 + OUTPUT_MATRIX_BYTES, values * bytesPerValue(GgmlType.Q8_0));
        }
        return (long) (bytes + OVERHEAD_BYTES);
    }

    private static double bytesPerValue(GgmlType type) {
        return (double) type.blockBytes() / type.blockValues();
    }

    /**
     * Writes the file atomically, replacing one of that name. The folder's files may be symbolic links.
     *
     * @param type one of {@link #types}, or null for the publisher's precision
     */
    public static void convert(Path folder, Path out, @Nullable FileType type, Progress progress) throws IOException {
        convert(folder, out, type, VERSION, progress);
    }

    /** Writes the bytes that a version wrote, so that a damaged file of it can be restored. */
    public static void convert(Path folder, Path out, @Nullable FileType type, int version, Progress progress)
            throws IOException {
        convert(folder, out, null, type, version, progress);
    }

    /** As {@link #convert}, but it goes on with what an earlier call has left, as {@link ModelWriter#resume} does. */
    public static void resume(Path folder, Path out, Path partial, @Nullable FileType type, Progress progress)
            throws IOException {
        convert(folder, out, partial, type, VERSION, progress);
    }

    private static void convert(
            Path folder, Path out, @Nullable Path partial, @Nullable FileType type, int version, Progress progress)
            throws IOException {
        if (version < FIRST_VERSION || version > VERSION) {
            throw new MalformedException("version " + version + " of the converter is unknown here. Update Shoal.");
        }
        if (type != null && !types().contains(type)) {
            throw new MalformedException("converting to " + type + " is not supported. Choose one of " + types() + ".");
        }
        List<String> names = HfCheckpointFolder.list(folder);
        List<String> description = descriptionFiles(names, version);
        var files = new HfCheckpointFolder(folder, description);
        HfCheckpoint checkpoint = HfCheckpoint.read(files);
        List<String> weights = HfFileSelector.weights(files, names);
        files.requireNotAmong(out, description);
        files.requireNotAmong(out, weights);
        try (var stored = new Safetensors()) {
            for (String name : weights) {
                stored.open(files.file(name));
            }
            HfTensorMapper tensors = checkpoint.tensors(stored);
            ModelWriter writer = writer(files, checkpoint, tensors, type, version);
            long total = writer.sizeBytes();
            int threads = Runtime.getRuntime().availableProcessors();
            if (partial == null) {
                writer.write(out, tensors, threads, done -> progress.update(done, total));
            } else {
                writer.resume(out, partial, tensors, threads, done -> progress.update(done, total));
            }
        }
    }

    /** Lays out the file that {@link #convert} would write, from the folder's {@link #descriptionFiles} and the weights' headers. */
    public static ModelWriter layout(Path folder, Collection<String> names, Weights weights, @Nullable FileType type)
            throws IOException {
        var files = new HfCheckpointFolder(folder, descriptionFiles(names));
        HfCheckpoint checkpoint = HfCheckpoint.read(files);
        try (var stored = new Safetensors()) {
            for (String name : HfFileSelector.weights(files, names)) {
                stored.add(
                        name,
                        weights.size(name),
                        (buffer, position) -> buffer.put(weights.read(name, position, buffer.remaining()))
                                .flip());
            }
            return writer(files, checkpoint, checkpoint.tensors(stored), type, VERSION);
        }
    }

    private static ModelWriter writer(
            HfCheckpointFolder files,
            HfCheckpoint checkpoint,
            HfTensorMapper tensors,
            @Nullable FileType type,
            int version)
            throws IOException {
        var metadata = new LinkedHashMap<>(checkpoint.metadata());
        if (version > FIRST_VERSION) {
            metadata.putAll(GenerationConfig.sampling(files));
        }
        if (version > SECOND_VERSION) {
            metadata.putAll(GenerationConfig.suppressed(files));
        }
        return new ModelWriter(
                GgufWriter.write(metadata, tensors.shapes()).gguf(), type == null ? tensors.precision() : type, false);
    }
}
