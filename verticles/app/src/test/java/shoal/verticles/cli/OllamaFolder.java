package shoal.verticles.cli;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;
import shoal.codec.base.Hash256;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Writes the bundled model as Ollama leaves one in its folder. */
public final class OllamaFolder {
    private OllamaFolder() {}

    /** @param name {@code MODEL/TAG} @param texts further layers, by their kinds */
    public static void add(Path root, String name, Map<String, String> texts) throws IOException {
        var layers = new TreeMap<>(Map.of("model", Files.readAllBytes(Checkout.MODEL)));
        texts.forEach((kind, text) -> layers.put(kind, text.getBytes(StandardCharsets.UTF_8)));
        ObjectNode manifest = JsonMapper.shared().createObjectNode();
        for (Map.Entry<String, byte[]> layer : layers.entrySet()) {
            String hash = Hash256.sha256(layer.getValue()).toHex();
            Files.write(Files.createDirectories(root.resolve("blobs")).resolve("sha256-" + hash), layer.getValue());
            manifest.withArrayProperty("layers")
                    .addObject()
                    .put("mediaType", "application/vnd.ollama.image." + layer.getKey())
                    .put("digest", "sha256:" + hash);
        }
        Path file = root.resolve("manifests/registry.ollama.ai/library/" + name);
        Files.createDirectories(file.getParent());
        Files.writeString(file, manifest.toString());
    }
}
