package shoal.engine.make;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.ModelFile;

/**
 * Converts a model file to other tensor types. The result is the file that llama.cpp's llama-quantize writes, bit for
 * bit, metadata and order of tensors included. Parts of tensors are read, quantised and written one after the other.
 */
public final class ModelQuantizer {
    /** What can be written. */
    public static final List<FileType> TYPES = Arrays.stream(FileType.values())
            .filter(type -> Quantizer.knows(type.most()))
            .toList();

    /**
     * What is asked for.
     *
     * @param pure every matrix gets the main type of the file type, none of them more bits
     * @param requantise from a quantised source too, which adds one loss to the other
     * @param threads that compute; the result does not depend on them
     */
    public record Request(FileType type, boolean pure, boolean requantise, int threads) {
        public Request {
            if (!TYPES.contains(type)) {
                throw new MalformedException("quantising to " + type.most() + " is not supported");
            }
        }
    }

    /** @param types how many tensors of each type the new file has */
    public record Result(long bytesBefore, long bytesAfter, Map<GgmlType, Integer> types) {}

    private ModelQuantizer() {}

    /**
     * Writes the new file through a temporary one beside it.
     *
     * @param progress receives the bytes written so far
     * @throws MalformedException if a source is quantised and that was not asked for, a value is not finite, or a type
     *     can't be read
     * @throws IOException in one line if a file can't be read or written
     */
    public static Result quantise(Path in, Path out, Request request, LongConsumer progress) throws IOException {
        if (Files.exists(out) && Files.isSameFile(in, out)) {
            throw new IOException(out + " is the file that is read. Name another one to write.");
        }
        try (ModelFile file = ModelFile.open(in)) {
            file.header().requireModel();
            var source = new FileSource(file);
            var writer = new ModelWriter(file.header(), request.type, request.pure);
            var types = new TreeMap<GgmlType, Integer>();
            for (TensorInfo target : writer.tensors()) {
                requireConvertible(source.stored(target.name()), target.type(), request);
                types.merge(target.type(), 1, Integer::sum);
            }
            writer.write(out, source, request.threads, progress);
            return new Result(file.sizeBytes(), writer.sizeBytes(), types);
        }
    }

    private static void requireConvertible(TensorInfo tensor, GgmlType type, Request request) {
        if (type != tensor.type()) {
            if (tensor.type().blockValues() > 1 && !request.requantise) {
                throw new MalformedException("tensor " + tensor.name() + " is " + tensor.type()
                        + " already; quantising it again loses more. Take the F16 or F32 file,"
                        + " or add --allow-requantize");
            }
            ScalarOperations.dequantizer(tensor.type()); // This rejects an unreadable type by name.
        }
    }

    private static final class FileSource implements ModelWriter.Source {
        private final Map<String, TensorInfo> tensors = new HashMap<>();
        private final ModelFile file;

        FileSource(ModelFile file) {
            this.file = file;
            file.header().tensors().forEach(tensor -> tensors.put(tensor.name(), tensor));
        }

        TensorInfo stored(String name) {
            return Objects.requireNonNull(tensors.get(name));
        }

        @Override
        public void read(String name, long first, int count, float[] into) {
            TensorInfo tensor = stored(name);
            ScalarOperations.dequantizer(tensor.type())
                    .dequantise(file.tensor(tensor), tensor.type().sizeBytes(first), count, into, 0);
        }

        @Override
        public @Nullable MemorySegment verbatim(TensorInfo target) {
            TensorInfo tensor = stored(target.name());
            return tensor.type() == target.type() ? file.tensor(tensor) : null;
        }
    }
}
