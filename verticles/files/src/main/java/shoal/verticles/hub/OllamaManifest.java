package shoal.verticles.hub;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.ModelPreset;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * One model of Ollama: a list of layers, one for each instruction of its Modelfile.
 *
 * @param name as {@code ollama list} prints it
 */
record OllamaManifest(String name, JsonNode json, Path blobs) {
    private static final String LAYER = "application/vnd.ollama.image.";

    /** The layers that are used, or that no answer depends on. */
    private static final List<String> KNOWN = List.of("model", "projector", "system", "params", "messages", "license");

    /** Null if it cannot be run, for the reason that {@link #requireRunnable} gives. */
    @Nullable ExternalModel model() {
        Path weights = blob("model");
        return weights == null || layer("adapter") != null
                ? null
                : new ExternalModel(name, OllamaLibrary.PROGRAM, List.of(weights), blob("projector"));
    }

    void requireRunnable() {
        if (layer("adapter") != null) { // Without it the base model would answer under the fine-tune's name.
            throw new MalformedException(
                    "Ollama's " + name + " has a LoRA adapter. Take it over with: ollama show --modelfile " + name
                            + " > Modelfile, and then shoal create " + name);
        }
        if (blob("model") == null) {
            throw new MalformedException("Ollama's " + name
                    + (layer("model") == null
                            ? " has no GGUF file on this machine, like a model of its cloud. Name another model."
                            : " lacks its weights. Get them with: ollama pull " + name));
        }
    }

    /** @param notes gets one line, if there is something that cannot be used */
    ModelPreset preset(Consumer<String> notes) throws IOException {
        var unused = new ArrayList<String>();
        var parameters = new TreeMap<String, Double>();
        var stop = new ArrayList<String>();
        for (Map.Entry<String, JsonNode> parameter : jsonOf("params").properties()) {
            JsonNode value = parameter.getValue();
            if (parameter.getKey().equals("stop")) {
                for (JsonNode text : value.isArray() ? value : List.of(value)) {
                    if (isStopText(text) && stop.size() < GenerationFrame.Generate.MAX_STOPS) {
                        stop.add(text.asString());
                    } else {
                        unused.add("the stop text " + text);
                    }
                }
            } else if (value.isNumber() && ModelPreset.takes(parameter.getKey(), value.asDouble())) {
                parameters.put(parameter.getKey(), value.asDouble());
            } else {
                unused.add("the parameter " + parameter.getKey() + " " + value);
            }
        }
        for (JsonNode layer : json.path("layers")) {
            String kind = layer.path("mediaType").asString("").replace(LAYER, "");
            if (kind.equals("template") || kind.equals("prompt")) {
                unused.add("the Go template (chats take the Jinja template of the GGUF file, or of --chat-template)");
            } else if (!KNOWN.contains(kind)) {
                unused.add("the layer " + kind);
            }
        }
        if (!unused.isEmpty()) {
            notes.accept("of the Modelfile of " + name + ", Shoal does not use " + String.join(", ", unused));
        }
        List<ModelPreset.Message> messages = jsonOf("messages")
                .valueStream()
                .map(message -> new ModelPreset.Message(
                        message.path("role").asString("user"),
                        message.path("content").asString("")))
                .toList();
        return new ModelPreset(List.of(), text("system"), messages, parameters, stop, "");
    }

    private static boolean isStopText(JsonNode text) {
        return text.isString()
                && !text.asString().isEmpty()
                && text.asString().getBytes(StandardCharsets.UTF_8).length <= GenerationFrame.Generate.MAX_STOP_BYTES;
    }

    private JsonNode jsonOf(String kind) throws IOException {
        try {
            return JsonMapper.shared().readTree(text(kind));
        } catch (JacksonException noJson) {
            throw damaged(kind, "is no JSON");
        }
    }

    /** Empty if there is no such layer. */
    private String text(String kind) throws IOException {
        if (layer(kind) == null) {
            return "";
        }
        Path blob = blob(kind);
        if (blob == null || Files.size(blob) > ModelPreset.MAX_BYTES) {
            throw damaged(
                    kind, blob == null ? "is missing" : "has more than " + (ModelPreset.MAX_BYTES >> 10) + " KiB");
        }
        return new String(Files.readAllBytes(blob), StandardCharsets.UTF_8);
    }

    private MalformedException damaged(String kind, String what) {
        return new MalformedException(
                "the layer '" + kind + "' of Ollama's " + name + " " + what + ". Pull or create the model again.");
    }

    private @Nullable JsonNode layer(String kind) {
        return json.path("layers")
                .valueStream()
                .filter(layer -> layer.path("mediaType").asString("").equals(LAYER + kind))
                .findFirst()
                .orElse(null);
    }

    private @Nullable Path blob(String kind) {
        JsonNode layer = layer(kind);
        String digest = layer == null ? "" : layer.path("digest").asString("");
        Path blob = digest.matches("sha256[:-][0-9a-f]{64}") ? blobs.resolve(digest.replace(':', '-')) : null;
        return blob != null && Files.isRegularFile(blob) ? blob : null;
    }
}
