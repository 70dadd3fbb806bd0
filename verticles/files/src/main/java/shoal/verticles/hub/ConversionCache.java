package shoal.verticles.hub;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.engine.convert.ModelConverter;
import shoal.engine.convert.ProjectorConverter;
import shoal.engine.make.FileType;
import shoal.engine.vision.ProjectorNames;
import shoal.verticles.progress.Progress;
import shoal.verticles.web.FileRepair;

/**
 * The cache of GGUF files that were converted from safetensors, as {@code SOURCE/TYPE-KEY/MODEL.gguf}. The key covers the
 * converter's version and every input file's, so a cached conversion is found without reading any input.
 */
final class ConversionCache {
    private static final String ORIGINAL = "original";

    /** Lies beside a conversion, and names the folder of its safetensors. */
    static final String SOURCE_NOTE = ".source";

    /** A key begins with the converter's version, unless that is the first. */
    private static final Pattern DIRECTORY = Pattern.compile("(?<kind>\\w+)-((?<version>\\d{1,4})\\.)?\\w+");

    private final Path root;
    private final DownloadOwnership own;
    private final ResolveListener listener;

    ConversionCache(HubSettings settings, ResolveListener listener) {
        root = settings.conversionCache();
        own = new DownloadOwnership(settings, null);
        this.listener = listener;
    }

    /** @param type null for the publisher's precision */
    Path converted(ModelSubfolder folder, @Nullable FileType type) throws IOException {
        Path file = place(folder, type, ModelConverter.VERSION);
        int version = newestHere(folder, type);
        Path earlier = place(folder, type, version);
        folder.tellOfAdapter(listener);
        Path found = Files.isRegularFile(file)
                ? file
                : Files.isRegularFile(earlier)
                        ? renewed(folder, type, version, file)
                        : made(folder, type, file, earlier);
        noteSource(directoryOf(found), folder);
        return found;
    }

    /** Where the conversion lies, or would be written. */
    Path place(ModelSubfolder folder, @Nullable FileType type) throws IOException {
        return place(folder, type, newestHere(folder, type));
    }

    /** The converter's present version, if there is no conversion. */
    private int newestHere(ModelSubfolder folder, @Nullable FileType type) throws IOException {
        for (int version = ModelConverter.VERSION; version >= ModelConverter.FIRST_VERSION; version--) {
            if (Files.isRegularFile(place(folder, type, version))) {
                return version;
            }
        }
        return ModelConverter.VERSION;
    }

    private Path place(ModelSubfolder folder, @Nullable FileType type, int version) throws IOException {
        return root.resolve(
                folder.source().cacheName(),
                kind(type) + "-" + key(folder, version),
                folder.source().modelName() + (type == null ? "" : "-" + type) + ".gguf");
    }

    /** A file of an earlier version of the converter stays in use unless a better one can be made without downloading weights. */
    private Path renewed(ModelSubfolder folder, @Nullable FileType type, int version, Path file) throws IOException {
        Path earlier = place(folder, type, version);
        try {
            if (!folder.hasWeightsHere() || !ModelConverter.addsTo(version, folder.location(), folder.names())) {
                return earlier;
            }
            made(folder, type, file, earlier);
            listener.note("the earlier conversion may be deleted once no swarm uses it: " + earlier);
            return file;
        } catch (IOException | MalformedException failure) {
            listener.note(
                    "using an earlier conversion, which may lack the recommended sampling, banned tokens and named templates: "
                            + failure.getMessage());
            return earlier;
        }
    }

    private static Path directoryOf(Path file) {
        return Objects.requireNonNull(file.getParent());
    }

    /** The folder's key fixes its bytes, so any process may go on with it. */
    private static Path partialOf(Path file) {
        return file.resolveSibling("." + file.getFileName() + ".part");
    }

    private static String kind(@Nullable FileType type) {
        return type == null ? ORIGINAL : type.name();
    }

    /** @param earlier is left alone, because a swarm that starts again has a link to it */
    private Path made(ModelSubfolder folder, @Nullable FileType type, Path file, Path earlier) throws IOException {
        ModelFileSource source = folder.source();
        String kind = kind(type);
        Path directory = directoryOf(file);
        Path home = directoryOf(directory);
        folder.fetchCheckpoint(type, directory, partialOf(file).toFile().length());
        CacheLock.holding(
                home.resolve(kind + ".lock"),
                () -> listener.note("waiting for another process that converts " + source.label()),
                () -> {
                    if (!Files.isRegularFile(file)) {
                        Files.createDirectories(directory);
                        convert(folder, type, file);
                        if (source.isMutable()) { // The others are conversions of files that have changed since.
                            deleteUnclaimed(home, kind + "-*", List.of(directory, directoryOf(earlier)));
                        }
                    }
                });
        return file;
    }

    private static void noteSource(Path directory, ModelSubfolder folder) throws IOException {
        Path note = directory.resolve(SOURCE_NOTE);
        if (!Files.exists(note) && Files.isWritable(directory)) {
            Files.writeString(note, folder.location().toAbsolutePath().toString());
        }
    }

    /** Converts a damaged file again. Returns false if its source is not noted. */
    boolean restore(FileRepair repair) throws IOException {
        Path directory = directoryOf(repair.file());
        Path note = directory.resolve(SOURCE_NOTE);
        if (!Files.isRegularFile(note)) {
            return false;
        }
        Path source = Path.of(Files.readString(note));
        Matcher name = DIRECTORY.matcher(String.valueOf(directory.getFileName()));
        if (!name.matches()) {
            return false;
        }
        if (!Files.isDirectory(source)) {
            throw new IOException(
                    "its safetensors are no longer in " + source + ". Delete it, and name the model again.");
        }
        String kind = name.group("kind");
        int version =
                name.group("version") == null ? ModelConverter.FIRST_VERSION : Integer.parseInt(name.group("version"));
        FileType type = kind.equals(ORIGINAL) ? null : FileType.valueOf(kind);
        CacheLock.holding(
                directory.resolveSibling(kind + ".lock"),
                () -> {},
                () -> repair.by(copy -> {
                    boolean isProjector = ProjectorNames.isProjector(
                            String.valueOf(repair.file().getFileName()));
                    if (!isProjector || !ProjectorConverter.convert(source, copy, type)) {
                        ModelConverter.convert(source, copy, type, version, (_, _) -> {});
                    }
                }));
        return true;
    }

    private void convert(ModelSubfolder folder, @Nullable FileType type, Path file) throws IOException {
        String name = String.valueOf(file.getFileName());
        listener.note("converting " + folder.source().label() + " to GGUF" + (type == null ? "" : " in " + type));
        Path partial = partialOf(file);
        listener.writes(partial);
        try {
            // The projector comes first, so that a model that is there has it.
            boolean _ = ProjectorConverter.convert(
                    folder.location(), file.resolveSibling(ProjectorNames.forModel(name)), type);
            ModelConverter.resume(
                    folder.location(),
                    file,
                    partial,
                    type,
                    (done, total) -> listener.converting(new Progress(name, done, total)));
        } catch (MalformedException refusal) {
            Files.deleteIfExists(partial);
            throw folder.labelled(refusal);
        }
    }

    private static String key(ModelSubfolder folder, int version) throws IOException {
        List<String> description = folder.descriptionFiles(version);
        var inputs = new StringBuilder().append(version);
        for (String name : folder.names()) {
            if (description.contains(name) || name.endsWith(".safetensors")) {
                inputs.append('\0')
                        .append(name)
                        .append('\0')
                        .append(folder.source().version(folder.prefix() + name));
            }
        }
        return (version == ModelConverter.FIRST_VERSION ? "" : version + ".") + shortHash(inputs.toString());
    }

    static String shortHash(String text) {
        return Hash256.sha256(text.getBytes(StandardCharsets.UTF_8)).toHex().substring(0, 16);
    }

    private void deleteUnclaimed(Path parent, String glob, List<Path> spared) throws IOException {
        try (DirectoryStream<Path> folders = Files.newDirectoryStream(parent, glob)) {
            for (Path folder : folders) {
                if (!spared.contains(folder)) {
                    own.delete(
                            entries(folder).stream()
                                    .filter(file -> !file.endsWith(SOURCE_NOTE))
                                    .toList(),
                            null,
                            Set.of());
                    if (entries(folder).stream().allMatch(file -> file.endsWith(SOURCE_NOTE))) {
                        Files.deleteIfExists(folder.resolve(SOURCE_NOTE));
                        Files.delete(folder);
                    }
                }
            }
        }
    }

    /** Hidden ones too, such as what an interrupted conversion has left. */
    private static List<Path> entries(Path folder) throws IOException {
        try (Stream<Path> all = Files.list(folder)) {
            return all.toList();
        }
    }
}
