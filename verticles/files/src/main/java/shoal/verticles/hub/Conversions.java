package shoal.verticles.hub;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.convert.ModelConverter;
import shoal.bridge.make.FileType;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.verticles.web.FileRepair;

/**
 * The cache of GGUF files that were converted from safetensors, as {@code SOURCE/TYPE-KEY/MODEL.gguf}. The key covers the
 * converter's version and every input file's, so a cached conversion is found without reading any input.
 */
final class Conversions {
    private static final String ORIGINAL = "original";

    /** Lies beside a conversion, and names the folder of its safetensors. */
    private static final String SOURCE_NOTE = ".source";

    private final Path root;
    private final ResolveListener listener;

    Conversions(Path root, ResolveListener listener) {
        this.root = root;
        this.listener = listener;
    }

    /** @param type null for the publisher's precision */
    Path converted(SourceFolder folder, @Nullable FileType type) throws IOException {
        ModelSource source = folder.source();
        String kind = type == null ? ORIGINAL : type.name();
        String name = source.modelName() + (type == null ? "" : "-" + type) + ".gguf";
        Path home = root.resolve(source.cacheName());
        Path directory = home.resolve(kind + "-" + key(folder));
        Path file = directory.resolve(name);
        if (Files.isRegularFile(file)) {
            noteSource(directory, folder);
            return file;
        }
        folder.fetchCheckpoint(type, directory);
        CacheLock.holding(
                home.resolve(kind + ".lock"),
                () -> listener.note("waiting for another process that converts " + source.label()),
                () -> {
                    if (!Files.isRegularFile(file)) {
                        // This removes what a killed conversion has left, and conversions of files that have changed
                        // since.
                        deleteFolders(home, source.isMutable() ? kind + "-*" : String.valueOf(directory.getFileName()));
                        Files.createDirectories(directory);
                        convert(folder, type, file);
                    }
                });
        noteSource(directory, folder);
        return file;
    }

    private static void noteSource(Path directory, SourceFolder folder) throws IOException {
        Path note = directory.resolve(SOURCE_NOTE);
        if (!Files.exists(note) && Files.isWritable(directory)) {
            Files.writeString(note, folder.location().toAbsolutePath().toString());
        }
    }

    /** Converts a damaged file again. Returns false if its source is not noted. */
    boolean restore(FileRepair repair) throws IOException {
        Path directory = Objects.requireNonNull(repair.file().getParent());
        Path note = directory.resolve(SOURCE_NOTE);
        if (!Files.isRegularFile(note)) {
            return false;
        }
        Path source = Path.of(Files.readString(note));
        String kind = String.valueOf(directory.getFileName()).replaceFirst("-[^-]*$", "");
        FileType type = kind.equals(ORIGINAL) ? null : FileType.valueOf(kind);
        CacheLock.holding(
                directory.resolveSibling(kind + ".lock"),
                () -> {},
                () -> repair.by(copy -> ModelConverter.convert(source, copy, type, (_, _) -> {})));
        return true;
    }

    private void convert(SourceFolder folder, @Nullable FileType type, Path file) throws IOException {
        String name = String.valueOf(file.getFileName());
        listener.note("converting " + folder.source().label() + " to GGUF" + (type == null ? "" : " in " + type));
        try {
            ModelConverter.convert(
                    folder.location(), file, type, (done, total) -> listener.progress(name, done, total));
        } catch (MalformedException refusal) {
            throw folder.labelled(refusal);
        }
    }

    private static String key(SourceFolder folder) throws IOException {
        List<String> description = folder.descriptionFiles();
        var inputs = new StringBuilder().append(ModelConverter.VERSION);
        for (String name : folder.names()) {
            if (description.contains(name) || name.endsWith(".safetensors")) {
                inputs.append('\0')
                        .append(name)
                        .append('\0')
                        .append(folder.source().version(folder.prefix() + name));
            }
        }
        return shortHash(inputs.toString());
    }

    static String shortHash(String text) {
        return Hash256.sha256(text.getBytes(StandardCharsets.UTF_8)).toHex().substring(0, 16);
    }

    private static void deleteFolders(Path parent, String glob) throws IOException {
        try (DirectoryStream<Path> folders = Files.newDirectoryStream(parent, glob)) {
            for (Path folder : folders) {
                try (Stream<Path> all = Files.walk(folder)) {
                    for (Path path : all.sorted(Comparator.reverseOrder()).toList()) {
                        Files.delete(path);
                    }
                }
            }
        }
    }
}
