package shoal.verticles.coordinator.model;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.io.InputStream;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Hash256;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.SplitPlan;
import shoal.codec.gguf.SplitPlanner;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.text.reply.ToolChoice;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.verticles.bus.JobMessage;

class ServedModelTest {
    @Test
    void aVocabularyFileIsEnoughForRecommendedSamplingAndForChat(@TempDir Path folder) throws IOException {
        Gguf stories;
        try (InputStream in = ServedModelTest.class.getResourceAsStream("/models/stories-q8_0.gguf")) {
            stories = GgufReader.read(MemorySegment.ofArray(in.readAllBytes()));
        }
        var keys = new LinkedHashMap<>(stories.metadata());
        keys.put("general.sampling.temp", new MetadataValue.Float32(0.6f));
        Hash256 hash = Hash256.sha256(new byte[0]);
        byte[] vocabulary = SplitPlanner.plan(
                        GgufWriter.write(keys, stories.tensors()).gguf(), hash, "stories", 1, 1)
                .vocabulary(List.of(new SplitPlan.ShardFile("shard-0.gguf", hash, new InfoHash(hash), 1)));

        ServedModel model =
                ServedModel.read(Files.write(folder.resolve("vocabulary.gguf"), vocabulary), ModelPreset.NONE);

        assertEquals(
                Map.of(SamplingValues.Setting.TEMP, 0.6f), model.recommended().values());
        var chat = new JobMessage.Prompt.Chat(
                List.of(Map.of("role", "user", "content", "<s>old</s>")), null, Map.of(), ToolChoice.AUTO, null);
        assertEquals(
                List.of(1),
                model.runnable(chat, Sampling.GREEDY).stream()
                        .filter(id -> id <= 2)
                        .toList());
    }
}
