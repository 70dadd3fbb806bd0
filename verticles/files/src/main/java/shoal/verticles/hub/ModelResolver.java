package shoal.verticles.hub;

import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.ModelName;
import shoal.codec.gguf.SplitSet;
import shoal.codec.wire.ModelPreset;
import shoal.engine.convert.AdapterConverter;
import shoal.engine.convert.ModelConverter;
import shoal.engine.make.FileType;
import shoal.engine.vision.ProjectorNames;
import shoal.verticles.environment.Environment;
import shoal.verticles.web.RetryPolicy;

/**
 * Turns what a user gives as a model into a GGUF file on this machine. A path that exists, and then another program's model,
 * wins over a short name or a repository,
 * and the hub is asked only for what the cache lacks. All methods block.
 */
public final class ModelResolver {
    private static final int MAX_LFS_POINTER_BYTES = 1024;

    private final HubSettings settings;
    private final ResolveListener listener;
    private final RetryPolicy.Sleeper sleeper;

    /** Where a relative path begins; null if such a name means no path. */
    private final @Nullable Path workingDirectory;

    /**
     * A folder of safetensors on this machine.
     *
     * @param type to convert to; null for the publisher's precision
     */
    public record Checkpoint(Path folder, @Nullable FileType type) {}

    /** What a name means among the files of a folder. */
    private sealed interface Choice {
        record Published(ModelSubfolder folder, String path) implements Choice {}

        record Converted(ModelSubfolder folder, @Nullable FileType type) implements Choice {}
    }

    public ModelResolver(Environment environment, ResolveListener listener) {
        this(new HubSettings(environment.variables()), listener, Thread::sleep, environment.workingDirectory());
    }

    ModelResolver(
            HubSettings settings,
            ResolveListener listener,
            RetryPolicy.Sleeper sleeper,
            @Nullable Path workingDirectory) {
        this.settings = settings;
        this.listener = listener;
        this.sleeper = sleeper;
        this.workingDirectory = workingDirectory;
    }

    /** For names that were typed in another process. What lies in this one's working directory means nothing to them. */
    public static ModelResolver forClients(Map<String, String> variables, ResolveListener listener) {
        return new ModelResolver(new HubSettings(variables), listener, Thread::sleep, null);
    }

    /** Whether the name is a short name or an address on the hub. */
    public boolean isOnHub(String name) {
        try {
            return HubAddress.parse(ModelCatalogue.expand(name), settings.endpoint()) != null;
        } catch (MalformedException noModelThere) {
            return false;
        }
    }

    /** Whether the name is a web address that is not the hub's, which {@link #resolve} refuses. */
    public boolean isElsewhere(String name) {
        return HubAddress.isElsewhere(name, settings.endpoint());
    }

    /** Whether the name is an address that would mean another file without its query. */
    public boolean dependsOnQuery(String name) {
        return new ModelName(name).hasQuery() && (isElsewhere(name) || HubAddress.namesFileInQuery(name));
    }

    /** The quantisation that a file's path names; empty if it names none. */
    public static String typeOf(String path) {
        return GgufFileSelector.quantisation(path);
    }

    /**
     * Downloads and converts as needed.
     *
     * @return a GGUF file, perhaps a symbolic link; the other parts of a set lie beside it, not beside its target
     * @throws HubUnavailableException if something is missing and the hub cannot be asked
     */
    public Path resolve(String name) throws IOException {
        Path local = existing(name);
        ExternalModel listed = local == null ? listed(name) : null;
        if (listed != null) {
            return GgufFileSelector.isGguf(listed.path().toString()) ? listed.path() : named(listed);
        }
        Path file = local != null && isGgufFile(local)
                ? local
                : locate(name, (source, path, tag) -> switch (choose(source, path, tag)) {
                    case Choice.Published(ModelSubfolder folder, String chosen) -> withAllParts(folder, chosen);
                    case Choice.Converted converted -> conversions().converted(converted.folder, converted.type);
                });
        for (String part : SplitSet.fileNames(String.valueOf(file.getFileName()))) {
            refuseLfsPointer(file.resolveSibling(part));
        }
        return file;
    }

    /** What {@link #resolve} would give. It reads headers and a checkpoint's small files, and neither downloads nor converts weights. */
    public ModelPreview preview(String name) throws IOException {
        Path local = existing(name);
        if (local == null ? listed(name) != null : isGgufFile(local)) {
            return ModelPreview.of(resolve(name));
        }
        return locate(name, (source, path, tag) -> switch (choose(source, path, tag)) {
            case Choice.Published(ModelSubfolder folder, String chosen) -> ModelPreview.ofGguf(folder, chosen);
            case Choice.Converted converted ->
                ModelPreview.ofCheckpoint(
                        converted.folder, converted.type, conversions().place(converted.folder, converted.type));
        });
    }

    /** What Ollama's manifest adds to the file that {@link #resolve} gives for a name. The listener is told what cannot be used. */
    public ModelPreset preset(String name) throws IOException {
        ExternalModel listed = existing(name) == null ? listed(name) : null;
        OllamaManifest manifest = listed != null && listed.program().equals(OllamaLibrary.PROGRAM)
                ? settings.libraries().manifest(name.strip())
                : null;
        return manifest == null ? ModelPreset.NONE : manifest.preset(listener::note);
    }

    /** Whether a name means a file or folder of this machine by its path, perhaps with a type. */
    public static boolean isPath(String name, Function<String, Path> paths) throws IOException {
        int colon = name.lastIndexOf(':');
        return onDisk(name, paths) != null
                || colon > 0 && !name.contains("://") && onDisk(name.substring(0, colon), paths) != null;
    }

    /**
     * Downloads the safetensors that a name points to, and converts nothing.
     *
     * @param type null to take the one after the name's colon, if any
     * @param output the folder that must have room for the converted file
     */
    public Checkpoint checkpoint(String name, @Nullable FileType type, Path output) throws IOException {
        return locate(name, (source, path, tag) -> {
            FileType tagged = conversionType(source, tag);
            if (type != null && tagged != null && type != tagged) {
                throw new MalformedException("both " + tagged + " and " + type + " are asked for. Give one type.");
            }
            ModelSubfolder folder = ModelSubfolder.at(source, path);
            folder.tellOfAdapter(listener);
            var checkpoint = new Checkpoint(folder.location(), type == null ? tagged : type);
            if (source instanceof HubSnapshot) {
                folder.fetchCheckpoint(checkpoint.type, output, 0);
            }
            return checkpoint;
        });
    }

    /**
     * The projectors that may belong to a model, the likeliest first. That of a repository is downloaded.
     *
     * @param model what {@link #resolve} gave for the name
     */
    public List<Path> projectors(String name, Path model) throws IOException {
        Path local = existing(name);
        ExternalModel listed = local == null ? listed(name) : null;
        if (listed != null && listed.projector() != null) {
            return List.of(listed.projector());
        }
        boolean mayBeOnHub = local == null && !isTaggedFolder(name) && (listed == null || name.startsWith("hf.co/"));
        List<Path> beside = projectorsBeside(model);
        if (!beside.isEmpty()
                || !mayBeOnHub
                || HubAddress.parse(ModelCatalogue.expand(name), settings.endpoint()) == null) {
            return beside;
        }
        return locate(name, (source, _, _) -> {
            List<String> best = ProjectorNames.candidates(String.valueOf(model.getFileName()), source.paths(), true);
            return best.isEmpty() ? List.of() : List.of(withAllParts(new ModelSubfolder(source, ""), best.getFirst()));
        });
    }

    /** The projector that {@link #projectors} would download; null if there is none, or the model is not on the hub. Nothing is downloaded. */
    public ModelPreview.@Nullable Download publishedProjector(String name, Path model) throws IOException {
        if (existing(name) != null
                || isTaggedFolder(name)
                || !name.startsWith("hf.co/") && listed(name) != null
                || !isOnHub(name)) {
            return null;
        }
        return locate(
                        name,
                        (source, _, _) -> source.downloads(
                                ProjectorNames.candidates(String.valueOf(model.getFileName()), source.paths(), true)
                                        .stream()
                                        .limit(1)
                                        .toList()))
                .stream()
                .findFirst()
                .orElse(null);
    }

    /** An adapter or a draft file, which is downloaded if it lies on the hub: a GGUF file, or what {@link AdapterConverter} reads. */
    public Path overlay(String name) throws IOException {
        if (existing(name) instanceof Path local) {
            return local;
        }
        if (!isOnHub(name)) {
            throw new MalformedException(
                    "there is no such file or folder. Check the path, or name it as hf.co/OWNER/REPO.");
        }
        return locate(name, (source, path, tag) -> {
            ModelSubfolder folder = ModelSubfolder.at(source, path);
            List<String> ofTrainer =
                    GgufFileSelector.isGguf(path) ? List.of() : AdapterConverter.filesAmong(folder.paths());
            if (!ofTrainer.isEmpty()) {
                folder.fetch(ofTrainer, new DiskSpaceCheck());
                return folder.location();
            }
            if (choose(source, path, tag) instanceof Choice.Published(ModelSubfolder where, String chosen)) {
                return withAllParts(where, chosen);
            }
            throw new MalformedException(
                    "it has neither a GGUF file nor " + String.join(" with ", AdapterConverter.FILES) + ".");
        });
    }

    /** @param name as {@link #overlay} takes it */
    public record DraftFile(String name, long size) {}

    /** The smallest draft file that is published with a model, or lies beside it; null if there is none. Nothing is downloaded. */
    public @Nullable DraftFile draftFile(String model) throws IOException {
        Path local = existing(model);
        HubAddress address = local == null && isOnHub(model)
                ? HubAddress.parse(ModelCatalogue.expand(model), settings.endpoint())
                : null;
        if (local == null && address == null) {
            return null;
        }
        Path folder = local == null || Files.isDirectory(local)
                ? local
                : local.toAbsolutePath().getParent();
        return locate(folder == null ? model : folder.toString(), (source, _, _) -> {
                    var found = new ArrayList<DraftFile>();
                    for (String path : source.paths()) {
                        if (path.matches("(?i)(mtp/)?mtp-gemma-4[^/]*\\.gguf")) {
                            found.add(new DraftFile(
                                    address == null
                                            ? source.root()
                                                    .resolve(path)
                                                    .normalize()
                                                    .toString()
                                            : "hf.co/" + address.repository() + "/" + path,
                                    source.size(path)));
                        }
                    }
                    return found.stream().min(Comparator.comparingLong(DraftFile::size));
                })
                .orElse(null);
    }

    /** Those in a model's folder, or in the one above a folder that is named after a quantisation. */
    public static List<Path> projectorsBeside(Path model) {
        Path own = Objects.requireNonNull(model.toAbsolutePath().getParent());
        boolean alone = new GgufFileSelector(ExternalModelFolders.names(own))
                        .matching("")
                        .size()
                <= 1;
        return Stream.concat(
                        Stream.of(own),
                        Stream.ofNullable(
                                GgufFileSelector.isQuantisation(String.valueOf(own.getFileName()))
                                        ? own.getParent()
                                        : null))
                .flatMap(
                        folder -> ProjectorNames.candidates(
                                        String.valueOf(model.getFileName()), ExternalModelFolders.names(folder), alone)
                                .stream()
                                .map(folder::resolve))
                .toList();
    }

    private boolean isTaggedFolder(String name) throws IOException {
        int colon = name.lastIndexOf(':');
        return colon > 0 && existing(name.substring(0, colon)) != null;
    }

    /**
     * Another program's model of this name, unless the name means a folder here or the hub is to be asked for updates.
     */
    private @Nullable ExternalModel listed(String name) throws IOException {
        return isTaggedFolder(name) || (settings.refresh() && name.startsWith("hf.co/"))
                ? null
                : settings.libraries().find(name.strip());
    }

    /** A swarm calls a model by its file's name, which for a blob would be a hash. */
    private Path named(ExternalModel blob) {
        String name = GgufFileSelector.fileName(blob.name())
                        .replaceFirst(":latest$", "")
                        .replace(':', '-') + ".gguf";
        return new ExternalFileReuse(settings, listener).named(new TreeMap<>(Map.of(name, blob.path())));
    }

    private <T> T locate(String name, ModelFileSource.Use<T> use) throws IOException {
        if (name.isBlank()) {
            throw new MalformedException("the model's name is empty. Give a GGUF file, a folder or hf.co/OWNER/REPO.");
        }
        Path local = existing(name);
        String tag = "";
        int colon = name.lastIndexOf(':');
        if (local == null && colon > 0 && !name.contains("://")) {
            local = existing(name.substring(0, colon));
            tag = name.substring(colon + 1);
        }
        if (local == null) {
            if (!name.startsWith("hf.co/")
                    && settings.libraries().manifest(name.strip()) instanceof OllamaManifest ofOllama) {
                ofOllama.requireRunnable();
            }
            HubAddress address = HubAddress.parse(ModelCatalogue.expand(name), settings.endpoint());
            if (address == null) {
                throw new IOException(
                        name + " does not exist; check the path, or name a published model as hf.co/OWNER/REPO."
                                + ModelCatalogue.suggestion(name)
                                + " 'shoal search' shows the short names, and 'shoal ls --all' shows the models on this machine");
            }
            return new HubRevisionResolver(settings, address, listener, sleeper).run(use);
        }
        if (Files.isDirectory(local)) {
            return use.of(LocalModelFolder.of(local), "", tag);
        }
        if (!isOfCheckpoint(local)) {
            throw new MalformedException(local
                    + " is a file, not a folder of safetensors. 'shoal quantize' gives a GGUF file another type.");
        }
        return use.of(
                LocalModelFolder.of(
                        Objects.requireNonNull(local.toAbsolutePath().getParent())),
                "",
                tag);
    }

    private ConversionCache conversions() {
        return new ConversionCache(settings, listener);
    }

    private static Choice choose(ModelFileSource source, String path, String tag) throws IOException {
        ModelSubfolder folder = ModelSubfolder.at(source, path);
        if (GgufFileSelector.isGguf(path) && source.paths().contains(path)) {
            if (!tag.isEmpty()) {
                throw new MalformedException("the address names both " + path + " and :" + tag + ". Give one of them.");
            }
            return new Choice.Published(folder, path.substring(folder.prefix().length()));
        }
        if (ProjectorNames.isProjector(tag) && folder.paths().contains(tag)) {
            return new Choice.Published(folder, tag);
        }
        var choice = new GgufFileSelector(folder.paths());
        List<String> found = choice.matching(tag);
        if (choice.isEmpty() || (folder.isCheckpoint() && (tag.isEmpty() || found.isEmpty()))) {
            return new Choice.Converted(folder, conversionType(source, tag));
        }
        if (found.isEmpty()) {
            throw new MalformedException(source.label() + " has no quantisation '" + tag
                    + "'. Name one of these behind the colon: " + choice.tags() + ".");
        }
        if (found.size() > 1) {
            throw new MalformedException(source.label()
                    + (source.isMutable()
                            ? " is a directory; name a GGUF file in it: "
                            : " has several such models. Name one behind a colon: ")
                    + GgufFileSelector.listed(found, UnaryOperator.identity()) + ".");
        }
        return new Choice.Published(folder, found.getFirst());
    }

    private static Path withAllParts(ModelSubfolder folder, String path) throws IOException {
        List<String> parts = SplitSet.fileNames(path);
        Path copy = folder.source()
                .elsewhere(parts.stream().map(part -> folder.prefix() + part).toList());
        if (copy != null) {
            return copy;
        }
        folder.fetch(parts, new DiskSpaceCheck());
        return folder.location().resolve(parts.getFirst());
    }

    private static @Nullable FileType conversionType(ModelFileSource source, String tag) {
        try {
            return tag.isEmpty() ? null : FileType.of(GgufFileSelector.normalised(tag), ModelConverter.types());
        } catch (IllegalArgumentException unknown) {
            throw new MalformedException(
                    source.label() + " has no quantisation '" + tag + "'. Safetensors can be converted to "
                            + ModelConverter.types().stream()
                                    .map(FileType::name)
                                    .collect(Collectors.joining(", ")) + ".",
                    unknown);
        }
    }

    private @Nullable Path existing(String name) throws AccessDeniedException {
        if (workingDirectory instanceof Path here) {
            return onDisk(name, typed -> here.resolve(settings.path(typed)));
        }
        return new File(name).isAbsolute() ? onDisk(name, settings::path) : null;
    }

    /** A folder without a model hides no short name: a project may well be called gemma3. */
    private static @Nullable Path onDisk(String name, Function<String, Path> paths) throws AccessDeniedException {
        try {
            Path path = paths.apply(name);
            path.getFileSystem().provider().checkAccess(path);
            boolean isNamesake = Files.isDirectory(path)
                    && ModelCatalogue.find(name) != null
                    && !hasWeights(path)
                    && ExternalModelFolders.names(path).stream()
                            .map(path::resolve)
                            .noneMatch(ModelResolver::hasWeights);
            return name.isEmpty() || isNamesake ? null : path;
        } catch (AccessDeniedException forbidden) {
            throw forbidden;
        } catch (IOException | InvalidPathException absent) {
            return null;
        }
    }

    private static boolean hasWeights(Path folder) {
        return ExternalModelFolders.names(folder).stream()
                .anyMatch(file -> file.matches("(?i).*\\.(gguf|safetensors)"));
    }

    private static boolean isGgufFile(Path local) {
        return !Files.isDirectory(local) && !isOfCheckpoint(local);
    }

    private static boolean isOfCheckpoint(Path file) {
        return String.valueOf(file.getFileName()).matches("config\\.json|.*\\.safetensors(\\.index\\.json)?");
    }

    private static void refuseLfsPointer(Path file) throws IOException {
        if (Files.isRegularFile(file)
                && Files.size(file) < MAX_LFS_POINTER_BYTES
                && Files.readString(file, StandardCharsets.ISO_8859_1).startsWith("version https://git-lfs.")) {
            throw new MalformedException(
                    file
                            + " is a Git LFS pointer, not the model. Run 'git lfs pull' in its clone, or name the model as hf.co/OWNER/REPO.");
        }
    }
}
