package shoal.engine.make;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.LongConsumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.cpu.Throttle;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;

/**
 * Writes a GGUF file whose matrices get the types of a {@link FileType}. Tensors are read and quantised in small chunks on
 * several threads and written in order, so memory does not grow with the model and the bytes do not depend on the threads.
 */
public final class ModelWriter {
    /** A multiple of every type's block. */
    private static final int CHUNK_VALUES = 1 << 17;

    private static final int COPY_BYTES = 1 << 20;
    private static final int QUANTISATION_VERSION = 2;

    /** The smallest magnitude that F16 rounds to infinity. */
    private static final float F16_OVERFLOW = 65_520f;

    /** Supplies the values of the tensors. Several threads call it at once. */
    public interface Source {
        /** Fills {@code into[0..count)} with the tensor's values from index {@code first} on. */
        void read(String tensor, long first, int count, float[] into) throws IOException;

        /** The tensor's bytes, if they are to be copied as they are. */
        default @Nullable MemorySegment verbatim(TensorInfo target) {
            return null;
        }
    }

    private final GgufWriter.Written layout;

    /**
     * Lays the file out in llama-quantize's order of keys and tensors.
     *
     * @param model the metadata and the tensors; a tensor that is not a matrix keeps its type
     * @param pure every matrix gets the main type of the file type
     */
    public ModelWriter(Gguf model, FileType type, boolean pure) {
        List<TensorInfo> ordered = Mixture.ordered(model.tensors());
        var mixture = new Mixture(type, pure, model);
        var tensors = new ArrayList<TensorInfo>();
        for (TensorInfo tensor : ordered) {
            tensors.add(new TensorInfo(tensor.name(), tensor.dimensions(), mixture.typeOf(tensor), 0));
        }
        var keys = new LinkedHashMap<>(model.metadata());
        List.of("split.no", "split.count", "split.tensors.count").forEach(keys::remove);
        keys.putLast("general.quantization_version", new MetadataValue.UInt32(QUANTISATION_VERSION));
        keys.putLast("general.file_type", new MetadataValue.UInt32(type.id()));
        layout = GgufWriter.write(keys, tensors);
    }

    /** The tensors in the types that they will have. */
    public List<TensorInfo> tensors() {
        return layout.gguf().tensors();
    }

    public Gguf header() {
        return layout.gguf();
    }

    public long sizeBytes() {
        return layout.fileSize();
    }

    /**
     * Writes the file atomically.
     *
     * @param progress gets the bytes written so far, on the calling thread
     * @throws MalformedException if a value is not finite, or too large for its type
     * @throws IOException if the disk has too little room, or the thread is interrupted
     */
    public void write(Path out, Source source, int threads, LongConsumer progress) throws IOException {
        write(NewFile.create(out, sizeBytes()), source, threads, progress);
    }

    /**
     * As {@link #write}, but what is written stays in {@code partial} until the file is whole, and is not computed again.
     *
     * @param partial beside {@code out}. Only calls for the same bytes may have written it, and only one at a time
     */
    public void resume(Path out, Path partial, Source source, int threads, LongConsumer progress) throws IOException {
        write(NewFile.resume(out, sizeBytes(), partial), source, threads, progress);
    }

    private void write(NewFile file, Source source, int threads, LongConsumer progress) throws IOException {
        // Two chunks for each thread keep the threads busy while this one writes.
        var idle =
                new ArrayDeque<>(Stream.generate(Chunk::new).limit(2L * threads).toList());
        try (file;
                ExecutorService pool = Executors.newFixedThreadPool(threads)) {
            file.write(ByteBuffer.wrap(layout.header()));
            for (TensorInfo tensor : tensors()) {
                file.padTo(layout.gguf().fileOffset(tensor));
                MemorySegment bytes = source.verbatim(tensor);
                if (bytes != null) {
                    copy(bytes, file);
                    progress.accept(file.position());
                    continue;
                }
                var running = new ArrayDeque<Future<Chunk>>();
                long next = 0;
                while (next < tensor.elementCount()
                        && file.skip(tensor.type().sizeBytes(Math.min(CHUNK_VALUES, tensor.elementCount() - next)))) {
                    next += CHUNK_VALUES;
                }
                while (next < tensor.elementCount() || !running.isEmpty()) {
                    for (; next < tensor.elementCount() && !idle.isEmpty(); next += CHUNK_VALUES) {
                        Chunk chunk = idle.remove();
                        long first = next;
                        running.add(pool.submit(() -> {
                            Throttle.restAmong(threads);
                            return chunk.fill(source, tensor, first);
                        }));
                    }
                    Chunk done = await(running.remove());
                    file.write(done.encoded);
                    idle.add(done);
                    progress.accept(file.position());
                }
            }
            if (file.position() < sizeBytes()) {
                file.padTo(sizeBytes());
                progress.accept(file.position());
            }
            file.finish();
        }
    }

    private static void copy(MemorySegment bytes, NewFile file) throws IOException {
        for (long at = 0; at < bytes.byteSize(); at += COPY_BYTES) {
            file.write(bytes.asSlice(at, Math.min(COPY_BYTES, bytes.byteSize() - at))
                    .asByteBuffer());
        }
    }

    private static Chunk await(Future<Chunk> future) throws IOException {
        try {
            return future.get();
        } catch (InterruptedException stopped) {
            Thread.currentThread().interrupt();
            throw new IOException("writing the model was interrupted", stopped);
        } catch (ExecutionException failure) {
            switch (failure.getCause()) {
                case IOException cause -> throw cause;
                case RuntimeException cause -> throw cause;
                case null, default -> throw new IllegalStateException(failure);
            }
        }
    }

    /** Reusable buffers for one piece of a tensor. */
    private static final class Chunk {
        private final float[] values = new float[CHUNK_VALUES];
        private final ByteBuffer encoded = ByteBuffer.allocate(CHUNK_VALUES * Float.BYTES);
        private final Quantizer quantizer = new Quantizer();

        Chunk fill(Source source, TensorInfo tensor, long first) throws IOException {
            int count = (int) Math.min(CHUNK_VALUES, tensor.elementCount() - first);
            source.read(tensor.name(), first, count, values);
            int bad = firstNotBelow(tensor.type() == GgmlType.F16 ? F16_OVERFLOW : Float.POSITIVE_INFINITY, count);
            if (bad >= 0) {
                throw new MalformedException(
                        "tensor " + tensor.name() + " has the value " + values[bad] + " at " + (first + bad)
                                + (Float.isFinite(values[bad])
                                        ? ", which F16 cannot hold. Choose BF16."
                                        : "; a model with such weights is damaged" + GgufReader.DAMAGED));
            }
            encoded.clear().limit((int) tensor.type().sizeBytes(count));
            quantizer.quantise(tensor.type(), values, 0, count, MemorySegment.ofBuffer(encoded), 0);
            return this;
        }

        private int firstNotBelow(float limit, int count) {
            for (int i = 0; i < count; i++) {
                if (!(Math.abs(values[i]) < limit)) {
                    return i;
                }
            }
            return -1;
        }
    }
}
