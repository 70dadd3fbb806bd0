package shoal.bench.race;

import java.io.IOException;
import java.nio.file.Path;
import shoal.bridge.kernel.CacheType;
import shoal.engine.arch.Architectures;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageMemory;

/** What a model's file says about the prompts that it takes, and about its memory with a cache in F16. */
public record ModelNeeds(int vocabulary, int contextLength, StageMemory memory) {
    public static ModelNeeds of(Path file) throws IOException {
        try (ModelFile model = ModelFile.open(file)) {
            ModelConfig config = Architectures.config(model.header());
            return new ModelNeeds(
                    config.vocabulary(),
                    config.contextLength(),
                    Architectures.memory(model.header(), config.allLayers(), CacheType.F16));
        }
    }

    /** The longest context that each of so many users can have within so many bytes; 0 if the weights leave no room. */
    public int longestContext(int users, long bytes) {
        long left = bytes - memory.totalBytes(users, 0);
        return Math.clamp(left / Math.max(1, users * memory.cacheBytesPerToken()), 0, contextLength);
    }
}
