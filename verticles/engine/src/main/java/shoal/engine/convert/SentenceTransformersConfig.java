package shoal.engine.convert;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import shoal.codec.base.MalformedException;
import shoal.engine.model.Pooling;

/** Reads what sentence-transformers saves beside a model: its pooling, and the length to which it cuts texts. */
final class SentenceTransformersConfig {
    private static final String MODE = "pooling_mode";

    /** Older releases write a flag {@code pooling_mode_NAME} for each mode, newer ones a short name. */
    private static final Map<String, Pooling.Kind> MODES = Map.of(
            "mean",
            Pooling.Kind.MEAN,
            "mean_tokens",
            Pooling.Kind.MEAN,
            "cls",
            Pooling.Kind.CLS,
            "cls_token",
            Pooling.Kind.CLS,
            "lasttoken",
            Pooling.Kind.LAST);

    private SentenceTransformersConfig() {}

    static boolean pools(HfCheckpointFolder folder) {
        return folder.has(HfFileSelector.POOLING);
    }

    /** Writes the keys of an embedding model. One without modules gets mean pooling, as in sentence-transformers. */
    static void writeTo(GgufArchitectureMetadata keys, HfCheckpointFolder folder, int contextLength)
            throws IOException {
        requireKnownModules(folder);
        Pooling.Kind kind = pools(folder) ? kind(folder.json(HfFileSelector.POOLING)) : Pooling.Kind.MEAN;
        keys.putInt("pooling_type", kind.number());
        keys.putInt(Pooling.TRUNCATE_AT, maxLength(folder, contextLength));
    }

    /** A tokenizer without a limit has 1e30 for it. */
    static int maxLength(HfCheckpointFolder folder, int contextLength) throws IOException {
        JsonValue limit = folder.json(HfFileSelector.SENTENCE_CONFIG)
                .get("max_seq_length")
                .or(folder.json(HfFileSelector.TOKENIZER_CONFIG).get("model_max_length"));
        return (int) Math.clamp(limit.positive(contextLength), 1, contextLength);
    }

    /** Whether texts are put in lower case before the tokenizer sees them. */
    static JsonValue lowerCase(HfCheckpointFolder folder) throws IOException {
        return folder.json(HfFileSelector.SENTENCE_CONFIG).get("do_lower_case");
    }

    /** Without its pooling, a decoder that embeds would pass for a text generator. */
    static void requireComplete(HfCheckpointFolder folder) throws IOException {
        if (!pools(folder)
                && types(folder).stream().anyMatch(type -> type.text().endsWith(".Pooling"))) {
            throw new MalformedException(
                    HfFileSelector.POOLING + " is missing. Download the model with its subfolders.");
        }
    }

    private static void requireKnownModules(HfCheckpointFolder folder) throws IOException {
        for (JsonValue type : types(folder)) {
            if (!type.text().matches("sentence_transformers\\..*\\.(Transformer|Pooling|Normalize)")) {
                throw type.unsupported("the modules Transformer, Pooling and Normalize");
            }
        }
    }

    private static List<JsonValue> types(HfCheckpointFolder folder) throws IOException {
        if (!folder.has(HfFileSelector.MODULES)) {
            return List.of();
        }
        return JsonValue.parseAny(HfFileSelector.MODULES, folder.bytes(HfFileSelector.MODULES)).elements().stream()
                .map(module -> module.get("type"))
                .toList();
    }

    private static Pooling.Kind kind(JsonValue config) {
        List<String> modes = new ArrayList<>();
        for (String key : config.keys()) {
            JsonValue value = config.get(key);
            if (key.equals(MODE)) {
                (value.isText() ? List.of(value) : value.elements()).forEach(mode -> modes.add(mode.text()));
            } else if (key.startsWith(MODE + "_") && value.flag(false)) {
                modes.add(key.substring(MODE.length() + 1));
            }
        }
        Pooling.Kind kind = modes.size() == 1 ? MODES.get(modes.getFirst()) : null;
        if (kind == null) {
            throw new MalformedException(
                    HfFileSelector.POOLING + " asks for the pooling " + JsonValue.shorten(modes.toString())
                            + "; Shoal computes one of mean, cls and lasttoken. Use another model.");
        }
        return kind;
    }
}
