package shoal.verticles.hub;

import java.nio.file.Path;
import java.util.List;

/** Ollama's folder: {@code manifests/HOST/NAMESPACE/MODEL/TAG} lists layers, which lie in {@code blobs/sha256-HASH}. */
record OllamaLibrary(Path root) {
    static final String PROGRAM = "Ollama";

    List<OllamaManifest> manifests() {
        Path manifests = root.resolve("manifests");
        return ExternalModelFolders.filesBelow(manifests).stream()
                .map(path -> new OllamaManifest(
                        shortName(path.replaceFirst("/([^/]*)$", ":$1")),
                        ExternalModelFolders.json(manifests.resolve(path)),
                        root.resolve("blobs")))
                .toList();
    }

    /** A name as {@code ollama list} prints it. */
    static String shortName(String name) {
        String bare = name.replaceFirst("^(registry\\.ollama\\.ai/)?(library/)?", "");
        return bare.lastIndexOf(':') > bare.lastIndexOf('/') ? bare : bare + ":latest";
    }
}
