package shoal.verticles.hub;

import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A model that another program has downloaded.
 *
 * @param name what commands take for it
 * @param files its GGUF file, the parts of a set in order, or its safetensors
 * @param projector the one that the program names for it; null where projectors are files beside the model
 */
public record ExternalModel(
        String name,
        String program,
        List<Path> files,
        @Nullable Path projector) {
    public Path path() {
        return files.getFirst();
    }

    public long size() {
        return files.stream().mapToLong(file -> file.toFile().length()).sum();
    }

    boolean isCheckpoint() {
        return path().toString().endsWith(".safetensors");
    }
}
