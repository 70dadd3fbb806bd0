package shoal.engine.convert;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.SequencedMap;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.wire.SamplingValues.Setting;

/** The sampling that generation_config.json recommends, as {@code general.sampling.*}. A value that no sampler takes is left out. */
final class GenerationConfig {
    private GenerationConfig() {}

    static SequencedMap<String, MetadataValue> sampling(HfCheckpointFolder folder) throws IOException {
        JsonValue config = folder.json(HfFileSelector.GENERATION_CONFIG);
        var keys = new LinkedHashMap<String, MetadataValue>();
        for (Setting setting : Setting.values()) {
            float value = (float)
                    switch (setting) {
                        // Without sampling, transformers takes the likeliest token whatever the temperature is.
                        case TEMP ->
                            config.get("do_sample").isFalse()
                                    ? 0
                                    : config.get("temperature").numberOrNaN();
                        case PENALTY_REPEAT ->
                            config.get("repetition_penalty")
                                    .or(config.get(setting.key()))
                                    .numberOrNaN();
                        default -> config.get(setting.key()).numberOrNaN();
                    };
            if (setting.allows(value)) {
                boolean isCount =
                        setting == Setting.TOP_K || setting == Setting.PENALTY_LAST_N || setting == Setting.MIROSTAT;
                keys.put(
                        "general.sampling." + setting.key(),
                        isCount ? new MetadataValue.Int32((int) value) : new MetadataValue.Float32(value));
            }
        }
        return keys;
    }

    /** The tokens that the publisher bans. */
    static Map<String, MetadataValue> suppressed(HfCheckpointFolder folder) throws IOException {
        int[] ids = folder.json(HfFileSelector.GENERATION_CONFIG).get("suppress_tokens").elements().stream()
                .mapToInt(id -> id.integer(0, Integer.MAX_VALUE))
                .toArray();
        return ids.length == 0 ? Map.of() : Map.of("tokenizer.ggml.suppress_tokens", MetadataValue.Array.ofInts(ids));
    }
}
