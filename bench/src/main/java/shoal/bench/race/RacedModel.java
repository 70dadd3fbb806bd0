package shoal.bench.race;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.model.ModelFile;

/**
 * A model file in a race.
 *
 * @param bytesPerToken the weights that one token reads: all but the embeddings' other rows, a draft block and the experts that are not chosen
 * @param fileType the value of {@code general.file_type}, or -1
 */
record RacedModel(String name, Path file, String architecture, int contextLength, double bytesPerToken, int fileType) {
    static RacedModel of(String name, Path file) throws IOException {
        try (ModelFile opened = ModelFile.open(file)) {
            Gguf header = opened.header();
            var config = Architectures.config(header);
            double bytes = 0;
            for (TensorInfo tensor : LayerWeights.passed(header, config.allLayers())) {
                boolean expert = tensor.name().contains("_exps.");
                bytes += expert
                        ? (double) tensor.sizeBytes() * config.expertsUsed() / config.experts()
                        : tensor.sizeBytes();
            }
            // Peers run in their own folders.
            return new RacedModel(
                    name,
                    file.toAbsolutePath(),
                    config.architecture(),
                    config.contextLength(),
                    bytes,
                    header.intValue("general.file_type", -1));
        }
    }

    /** The ratio over the fastest peer that the native kernels are meant to reach. */
    double aim(boolean prompt) {
        if (isOneOf(FileType.F32, FileType.F16, FileType.BF16)) {
            return 1.0;
        }
        if (Stream.of(FileType.values())
                .anyMatch(type -> isOneOf(type) && type.name().startsWith("IQ"))) {
            return 1.1;
        }
        return prompt ? 1.5 : RecentShapes.haveFamily(architecture) ? 1.3 : 1.25;
    }

    private boolean isOneOf(FileType... types) {
        return List.of(types).stream().anyMatch(type -> type.id() == fileType);
    }
}
