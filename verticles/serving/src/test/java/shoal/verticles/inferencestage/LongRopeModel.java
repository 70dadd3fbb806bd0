package shoal.verticles.inferencestage;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.arch.Architectures;
import shoal.engine.model.TensorSource;

/** A Llama model with the two sets of RoPE factors of Phi 3, of which the context's length chooses one. */
public final class LongRopeModel implements TensorSource {
    public static final int ORIGINAL_CONTEXT = 128;

    private static final String SHORT = "rope_factors_short.weight";
    private static final String LONG = "rope_factors_long.weight";

    private final TensorSource original;
    private final GgufWriter.Written written;

    public LongRopeModel(TensorSource original) {
        this.original = original;
        var metadata = new LinkedHashMap<>(original.header().metadata());
        metadata.put("llama.rope.scaling.original_context_length", new MetadataValue.UInt32(ORIGINAL_CONTEXT));
        var tensors = new ArrayList<>(original.header().tensors());
        long pairs = Architectures.config(original.header()).ropeDimensions() / 2;
        List.of(SHORT, LONG).forEach(name -> tensors.add(new TensorInfo(name, List.of(pairs), GgmlType.F32, 0)));
        written = GgufWriter.write(metadata, tensors);
    }

    public Path writeTo(Path file) throws IOException {
        byte[] bytes = Arrays.copyOf(written.header(), (int) written.fileSize());
        for (TensorInfo tensor : header().tensors()) {
            MemorySegment.ofArray(bytes).asSlice(header().fileOffset(tensor)).copyFrom(tensor(tensor));
        }
        return Files.write(file, bytes);
    }

    @Override
    public Gguf header() {
        return written.gguf();
    }

    @Override
    public MemorySegment tensor(TensorInfo tensor) {
        if (original.header().tensor(tensor.name()) instanceof TensorInfo stored) {
            return original.tensor(stored);
        }
        float[] factors = new float[tensor.dimensions().getFirst().intValue()];
        Arrays.fill(factors, tensor.name().equals(LONG) ? 1.25f : 1);
        return Arena.ofAuto().allocateFrom(ValueLayout.JAVA_FLOAT, factors);
    }
}
