package shoal.bridge.convert;

import java.io.IOException;
import java.util.SequencedMap;
import shoal.codec.gguf.MetadataValue;

/** A checkpoint whose small files have been read: what its GGUF file will hold. */
sealed interface Checkpoint permits DecoderCheckpoint, BertCheckpoint, Qwen35Checkpoint, Gemma4Checkpoint {
    static Checkpoint read(CheckpointFolder folder) throws IOException {
        SentenceModules.requireComplete(folder);
        JsonValue config = folder.json(CheckpointFiles.CONFIG);
        if (Qwen35Checkpoint.describes(config) && !SentenceModules.pools(folder)) {
            return new Qwen35Checkpoint(folder, config);
        }
        if (Gemma4Checkpoint.describes(config) && !SentenceModules.pools(folder)) {
            return new Gemma4Checkpoint(folder, config);
        }
        return BertCheckpoint.describes(config)
                ? new BertCheckpoint(folder, config)
                : new DecoderCheckpoint(folder, CheckpointConfig.read(folder));
    }

    SequencedMap<String, MetadataValue> metadata() throws IOException;

    CheckpointTensors tensors(Safetensors stored);
}
