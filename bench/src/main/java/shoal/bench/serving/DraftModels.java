package shoal.bench.serving;

import java.io.IOException;
import java.io.InputStream;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Objects;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.make.FileType;
import shoal.engine.make.ModelQuantizer;
import shoal.engine.make.RandomBlocks;

/** The model files that drafts are measured with. */
final class DraftModels {
    static final String MODEL = "smollm2:1.7b";
    static final String SIBLING = "smollm2:135m-q8_0";
    private static final String BUNDLED = "stories-q8_0.gguf";
    private static final double DEVIATION = 0.05;

    private DraftModels() {}

    /** A copy that goes when the process ends. */
    static Path bundled() throws IOException {
        Path folder = Files.createTempDirectory("shoal-bench-bundled-");
        Path file = folder.resolve(BUNDLED);
        folder.toFile().deleteOnExit();
        file.toFile().deleteOnExit();
        try (InputStream bytes = DraftModels.class.getResourceAsStream("/models/" + BUNDLED)) {
            Files.copy(Objects.requireNonNull(bytes, "the bundled model is not on the class path"), file);
        }
        return file;
    }

    static Path quantised(Path model, Path folder) throws IOException {
        Path file = folder.resolve("draft-q4_0.gguf");
        ModelQuantizer.quantise(model, file, new ModelQuantizer.Request(FileType.of("Q4_0"), false, true, 1), _ -> {});
        return file;
    }

    /** A copy with random matrices: it costs what the sibling does, and guesses nothing. */
    static Path useless(Path sibling, Path folder) throws IOException {
        Path file = Files.copy(sibling, folder.resolve("useless.gguf"));
        var random = new RandomBlocks(1);
        try (var channel = FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE);
                var arena = Arena.ofConfined()) {
            MemorySegment bytes = channel.map(FileChannel.MapMode.READ_WRITE, 0, channel.size(), arena);
            Gguf header = GgufReader.read(bytes);
            for (TensorInfo tensor : header.tensors()) {
                if (tensor.dimensions().size() > 1) {
                    random.fill(
                            tensor.type(),
                            bytes.asSlice(header.dataOffset() + tensor.offset(), tensor.sizeBytes()),
                            DEVIATION);
                }
            }
        }
        return file;
    }
}
