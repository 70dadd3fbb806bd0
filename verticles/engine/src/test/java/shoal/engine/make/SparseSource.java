package shoal.engine.make;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.TensorSource;

/** A model of any size whose weights are zeros that take neither disk nor memory. It is for plans, and not for results. */
public final class SparseSource implements TensorSource, AutoCloseable {
    private final Arena arena = Arena.ofShared();
    private final Gguf header;
    private final MemorySegment zeros;

    public SparseSource(Recipe recipe, GgmlType ofMatrices, Path directory) throws IOException {
        header = GgufWriter.write(
                        recipe.metadata(recipe.name()),
                        recipe.tensors().stream()
                                .map(each -> new TensorInfo(
                                        each.name(),
                                        each.dimensions(),
                                        Mixture.isMatrix(each) ? ofMatrices : each.type(),
                                        0))
                                .toList())
                .gguf();
        TensorInfo last = header.tensors().getLast();
        try (var file = FileChannel.open(
                directory.resolve(recipe.name()),
                StandardOpenOption.CREATE,
                StandardOpenOption.READ,
                StandardOpenOption.WRITE)) {
            zeros = file.map(FileChannel.MapMode.READ_WRITE, 0, header.fileOffset(last) + last.sizeBytes(), arena);
        }
    }

    @Override
    public Gguf header() {
        return header;
    }

    @Override
    public MemorySegment tensor(TensorInfo tensor) {
        return zeros.asSlice(header.fileOffset(tensor), tensor.sizeBytes());
    }

    @Override
    public void close() {
        arena.close();
    }
}
