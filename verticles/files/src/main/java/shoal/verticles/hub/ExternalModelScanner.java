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
 * Finds the models that Hugging Face's clients, Ollama, LM Studio and llama.cpp have downloaded. It only reads their folders.
 * All methods block.
 */
public final class ExternalModelScanner {
    private static final String REPOSITORY = "models--";

    private final ExternalModelFolders folders;

    public ExternalModelScanner(Map<String, String> variables) {
        folders = new ExternalModelFolders(variables);
    }

    /** Projectors that are files of their own are listed too. */
    public List<ExternalModel> models() {
        var models = new ArrayList<ExternalModel>();
        List<Path> hubCaches = folders.huggingFace();
        hubCaches.forEach(cache -> models.addAll(ofHubCache(cache, "Hugging Face")));
        models.addAll(ofOllama());
        for (Path folder : folders.lmStudio()) {
            models.addAll(ggufs(folder, ExternalModelFolders.filesBelow(folder), "", "LM Studio"));
        }
        for (Path folder : folders.llamaCpp()) { // Older versions keep flat files, newer ones the hub's layout.
            List<String> flat = ExternalModelFolders.filesBelow(folder).stream()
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
        return profile.store().otherPrograms()
                ? () -> new ExternalModelScanner(environment.variables()).files()
                : List::of;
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
    public @Nullable ExternalModel find(String name) {
        return (GgufFileSelector.isGguf(name) ? models() : ofOllama())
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
    private List<ExternalModel> ofOllama() {
        return manifests().map(OllamaManifest::model).filter(Objects::nonNull).toList();
    }

    private Stream<OllamaManifest> manifests() {
        return folders.ollama().stream().flatMap(root -> new OllamaLibrary(root).manifests().stream());
    }

    private static List<ExternalModel> ofHubCache(Path cache, String program) {
        var models = new ArrayList<ExternalModel>();
        for (String folder : ExternalModelFolders.names(cache)) {
            if (!folder.startsWith(REPOSITORY)) {
                continue;
            }
            String repository = "hf.co/" + folder.substring(REPOSITORY.length()).replace("--", "/");
            String main = ExternalModelFolders.text(cache.resolve(folder, "refs", "main"));
            for (String commit : ExternalModelFolders.names(cache.resolve(folder, "snapshots"))) {
                Path snapshot = cache.resolve(folder, "snapshots", commit);
                String name = commit.equals(main) ? repository : repository + "@" + commit;
                List<String> paths = ExternalModelFolders.filesBelow(snapshot);
                models.addAll(ggufs(snapshot, paths, name + ":", program));
                List<Path> weights = paths.stream()
                        .filter(path -> path.matches("[^/]*\\.safetensors"))
                        .map(snapshot::resolve)
                        .toList();
                if (!weights.isEmpty() && paths.contains("config.json")) {
                    models.add(new ExternalModel(name, program, weights, null));
                }
            }
        }
        return models;
    }

    /** A set of parts is listed under its first part's name, and only if it is complete. */
    private static List<ExternalModel> ggufs(Path folder, List<String> paths, String prefix, String program) {
        Set<String> all = Set.copyOf(paths);
        var models = new ArrayList<ExternalModel>();
        for (String path : paths) {
            if (GgufFileSelector.isGguf(path)
                    && GgufFileSelector.firstPart(path).equals(path)) {
                List<String> parts = SplitSet.joinedName(path) == null ? List.of(path) : SplitSet.fileNames(path);
                if (all.containsAll(parts)) {
                    models.add(new ExternalModel(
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
