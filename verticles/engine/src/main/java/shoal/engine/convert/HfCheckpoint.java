package shoal.engine.convert;

import java.io.IOException;
import java.util.SequencedMap;
import shoal.codec.gguf.MetadataValue;

/** A Hugging Face checkpoint whose small files have been read: what its GGUF file will hold. */
sealed interface HfCheckpoint
        permits DecoderHfCheckpoint, BertHfCheckpoint, Qwen35HfCheckpoint, Gemma4HfCheckpoint, RenamedHfCheckpoint {
    static HfCheckpoint read(HfCheckpointFolder folder) throws IOException {
        SentenceTransformersConfig.requireComplete(folder);
        JsonValue config = folder.json(HfFileSelector.CONFIG);
        if (Qwen35HfCheckpoint.describes(config) && !SentenceTransformersConfig.pools(folder)) {
            return new Qwen35HfCheckpoint(folder, config);
        }
        if (Gemma4HfCheckpoint.describes(config) && !SentenceTransformersConfig.pools(folder)) {
            return new Gemma4HfCheckpoint(folder, config);
        }
        for (RenamedFamily family : RenamedFamily.all()) {
            if (family.describes(config, SentenceTransformersConfig.pools(folder))) {
                return new RenamedHfCheckpoint(folder, family, new RenamedSettings(family, config));
            }
        }
        return BertHfCheckpoint.describes(config)
                ? new BertHfCheckpoint(folder, config)
                : new DecoderHfCheckpoint(folder, HfConfigConverter.read(folder));
    }

    SequencedMap<String, MetadataValue> metadata() throws IOException;

    HfTensorMapper tensors(Safetensors stored) throws IOException;
}
