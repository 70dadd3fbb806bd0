package shoal.verticles.hub;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.SplitSet;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;

/**
 * The models that Hugging Face's clients, Ollama, LM Studio and llama.cpp have downloaded. It only reads their folders.
 * All methods block.
 */
public final class ModelLibraries {
    private static final String REPOSITORY = "models--";

    private final LibraryFolders folders;

    public ModelLibraries(Map<String, String> variables) {
        folders = new LibraryFolders(variables);
    }

    /** Projectors that are files of their own are listed too. */
    public List<LibraryModel> models() {
        var models = new ArrayList<LibraryModel>();
        List<Path> hubCaches = folders.huggingFace();
        hubCaches.forEach(cache -> models.addAll(ofHubCache(cache, "Hugging Face")));
        models.addAll(ofOllama());
        for (Path folder : folders.lmStudio()) {
            models.addAll(ggufs(folder, LibraryFolders.filesBelow(folder), "", "LM Studio"));
        }
        for (Path folder : folders.llamaCpp()) { // Older versions keep flat files, newer ones the hub's layout.
            List<String> flat = LibraryFolders.filesBelow(folder).stream()
                    .filter(path -> !path.startsWith(REPOSITORY))
                    .toList();
            models.addAll(ggufs(folder, flat, "", "llama.cpp"));
            if (!hubCaches.contains(folder)) {
                models.addAll(ofHubCache(folder, "llama.cpp"));
            }
        }
        return models;
    }

    /** The {@link #files} of this process' user, or none if the profile says so. */
    public static Supplier<List<Path>> allowedBy(Environment environment, Profile profile) {
        return profile.store().otherPrograms() ? () -> new ModelLibraries(environment.variables()).files() : List::of;
    }

    /** All GGUF files. */
    public List<Path> files() {
        return models().stream()
                .filter(model -> !model.isCheckpoint())
                .flatMap(model -> Stream.concat(model.files().stream(), Stream.ofNullable(model.projector())))
                .distinct()
                .toList();
    }

    /** The GGUF model that is listed under this name, or null. Ollama's names are read as Ollama reads them. */
    public @Nullable LibraryModel find(String name) {
        return (GgufChoice.isGguf(name) ? models() : ofOllama())
                .stream()
                        .filter(model -> model.program().equals(OllamaLibrary.PROGRAM)
                                ? model.name().equalsIgnoreCase(OllamaLibrary.shortName(name))
                                : model.name().equals(name.replace('\\', '/')))
                        .findFirst()
                        .orElse(null);
    }

    /** Ollama's manifest of this name, or null. One that can be run comes first. */
    @Nullable OllamaManifest manifest(String name) {
        return manifests()
                .filter(manifest -> manifest.name().equalsIgnoreCase(OllamaLibrary.shortName(name)))
                .min(Comparator.comparing(manifest -> manifest.model() == null))
                .orElse(null);
    }

    /** Models in Ollama's cloud, unfinished pulls and those with an adapter are left out. */
    private List<LibraryModel> ofOllama() {
        return manifests().map(OllamaManifest::model).filter(Objects::nonNull).toList();
    }

    private Stream<OllamaManifest> manifests() {
        return folders.ollama().stream().flatMap(root -> new OllamaLibrary(root).manifests().stream());
    }

    private static List<LibraryModel> ofHubCache(Path cache, String program) {
        var models = new ArrayList<LibraryModel>();
        for (String folder : LibraryFolders.names(cache)) {
            if (!folder.startsWith(REPOSITORY)) {
                continue;
            }
            String repository = "hf.co/" + folder.substring(REPOSITORY.length()).replace("--", "/");
            String main = LibraryFolders.text(cache.resolve(folder, "refs", "main"));
            for (String commit : LibraryFolders.names(cache.resolve(folder, "snapshots"))) {
                Path snapshot = cache.resolve(folder, "snapshots", commit);
                String name = commit.equals(main) ? repository : repository + "@" + commit;
                List<String> paths = LibraryFolders.filesBelow(snapshot);
                models.addAll(ggufs(snapshot, paths, name + ":", program));
                List<Path> weights = paths.stream()
                        .filter(path -> path.matches("[^/]*\\.safetensors"))
                        .map(snapshot::resolve)
                        .toList();
                if (!weights.isEmpty() && paths.contains("config.json")) {
                    models.add(new LibraryModel(name, program, weights, null));
                }
            }
        }
        return models;
    }

    /** A set of parts is listed under its first part's name, and only if it is complete. */
    private static List<LibraryModel> ggufs(Path folder, List<String> paths, String prefix, String program) {
        Set<String> all = Set.copyOf(paths);
        var models = new ArrayList<LibraryModel>();
        for (String path : paths) {
            if (GgufChoice.isGguf(path) && GgufChoice.firstPart(path).equals(path)) {
                List<String> parts = SplitSet.joinedName(path) == null ? List.of(path) : SplitSet.fileNames(path);
                if (all.containsAll(parts)) {
                    models.add(new LibraryModel(
                            prefix + path,
                            program,
                            parts.stream().map(folder::resolve).toList(),
                            null));
                }
            }
        }
        return models;
    }
}
