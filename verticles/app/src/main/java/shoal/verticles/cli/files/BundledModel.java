package shoal.verticles.cli.files;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import shoal.verticles.environment.Environment;

/** Shoal Stories, the small model in the jar. A model is mapped into memory, so it has to be copied to a file first. */
public final class BundledModel {
    private static final String NAME = "stories-q8_0.gguf";

    private BundledModel() {}

    /** Returns a copy that is deleted when this process ends. */
    public static Path temporaryCopy(Environment environment) throws IOException {
        Path copy = CommandPeer.passingDirectory(environment, "shoal-model-").resolve(NAME);
        try (InputStream in = BundledModel.class.getResourceAsStream("/models/" + NAME)) {
            if (in == null) {
                throw new IOException(NAME + " is not in the jar. Name a model with --model.");
            }
            Files.copy(in, copy);
        }
        return copy;
    }
}
