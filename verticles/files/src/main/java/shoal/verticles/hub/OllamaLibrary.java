package shoal.verticles.hub;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/** Ollama's folder: {@code manifests/HOST/NAMESPACE/MODEL/TAG} lists layers, which lie in {@code blobs/sha256-HASH}. */
record OllamaLibrary(Path root) {
    static final String PROGRAM = "Ollama";

    /** Models in Ollama's cloud and unfinished pulls have no weights here, and are left out. */
    List<LibraryModel> models() {
        var models = new ArrayList<LibraryModel>();
        Path manifests = root.resolve("manifests");
        for (String path : LibraryFolders.filesBelow(manifests)) {
            JsonNode manifest = LibraryFolders.json(manifests.resolve(path));
            Path weights = layer(manifest, "model");
            // Without its LoRA adapter the base model would answer under the fine-tune's name.
            if (weights != null && layer(manifest, "adapter") == null) {
                models.add(new LibraryModel(
                        shortName(path.replaceFirst("/([^/]*)$", ":$1")),
                        PROGRAM,
                        List.of(weights),
                        layer(manifest, "projector")));
            }
        }
        return models;
    }

    /** A name as {@code ollama list} prints it. */
    static String shortName(String name) {
        String bare = name.replaceFirst("^(registry\\.ollama\\.ai/)?(library/)?", "");
        return bare.lastIndexOf(':') > bare.lastIndexOf('/') ? bare : bare + ":latest";
    }

    private @Nullable Path layer(JsonNode manifest, String kind) {
        for (JsonNode layer : manifest.path("layers")) {
            String digest = layer.path("digest").asString("");
            if (layer.path("mediaType").asString("").equals("application/vnd.ollama.image." + kind)
                    && digest.matches("sha256[:-][0-9a-f]{64}")) {
                Path blob = root.resolve("blobs").resolve(digest.replace(':', '-'));
                return Files.isRegularFile(blob) ? blob : null;
            }
        }
        return null;
    }
}
