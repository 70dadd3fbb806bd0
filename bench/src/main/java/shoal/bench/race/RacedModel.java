package shoal.bench.race;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import shoal.bridge.make.FileType;
import shoal.bridge.model.ModelFile;
import shoal.bridge.model.arch.Architectures;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;

/**
 * A model file in a race.
 *
 * @param bytesPerToken the weights that one token reads: all but the embedding's other rows and the experts that are not chosen
 * @param fileType the value of {@code general.file_type}, or -1
 */
record RacedModel(String name, Path file, int contextLength, double bytesPerToken, int fileType) {
    static RacedModel of(String name, Path file) throws IOException {
        try (ModelFile opened = ModelFile.open(file)) {
            Gguf header = opened.header();
            var config = Architectures.config(header);
            double bytes = 0;
            for (TensorInfo tensor : header.tensors()) {
                if (tensor.name().equals("token_embd.weight") && header.tensor("output.weight") != null) {
                    continue;
                }
                boolean expert = tensor.name().contains("_exps.");
                bytes += expert
                        ? (double) tensor.sizeBytes() * config.expertsUsed() / config.experts()
                        : tensor.sizeBytes();
            }
            // Peers run in their own folders.
            return new RacedModel(
                    name,
                    file.toAbsolutePath(),
                    config.contextLength(),
                    bytes,
                    header.intValue("general.file_type", -1));
        }
    }

    boolean isQuantised() {
        return !isOneOf(FileType.F32, FileType.F16, FileType.BF16);
    }

    boolean hasFourBits() {
        return isOneOf(
                FileType.Q4_0, FileType.Q4_1, FileType.Q4_K_M, FileType.Q4_K_S, FileType.IQ4_NL, FileType.IQ4_XS);
    }

    private boolean isOneOf(FileType... types) {
        return List.of(types).stream().anyMatch(type -> type.id() == fileType);
    }
}
