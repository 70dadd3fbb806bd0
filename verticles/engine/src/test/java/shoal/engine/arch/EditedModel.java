package shoal.engine.arch;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.function.Predicate;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.ModelFile;
import shoal.engine.model.OverlaidModel;
import shoal.engine.model.TensorSource;

/** A model in memory, whose keys and tensors a test changes. */
final class EditedModel {
    final SequencedMap<String, MetadataValue> keys = new LinkedHashMap<>();
    final Map<String, TensorInfo> tensors = new LinkedHashMap<>();
    private final Map<String, MemorySegment> data = new HashMap<>();
    private final String architecture;

    /** @param overlays an adapter or a draft file */
    EditedModel(Path path, Path... overlays) throws IOException {
        try (ModelFile file = ModelFile.open(path)) {
            TensorSource all = OverlaidModel.of(file, List.of(overlays));
            architecture = all.header().architecture();
            keys.putAll(all.header().metadata());
            all.header().tensors().forEach(tensor -> put(tensor, all.tensor(tensor)));
        }
    }

    private void put(TensorInfo tensor, MemorySegment bytes) {
        tensors.put(tensor.name(), tensor);
        data.put(tensor.name(), Arena.ofAuto().allocate(bytes.byteSize(), 64).copyFrom(bytes));
    }

    /** @param dimensions as a file lists them, the columns first */
    void put(String name, float[] values, long... dimensions) {
        put(
                new TensorInfo(name, Arrays.stream(dimensions).boxed().toList(), GgmlType.F32, 0),
                MemorySegment.ofArray(values));
    }

    float[] remove(String name) {
        tensors.remove(name);
        return data.remove(name).toArray(ValueLayout.JAVA_FLOAT);
    }

    /** Multiplies the values of a tensor in F32, each run of equal length by its own factor. */
    void multiply(String name, float... factors) {
        long[] dimensions = tensors.get(name).dimensions().stream()
                .mapToLong(Long::longValue)
                .toArray();
        float[] values = remove(name);
        for (int i = 0; i < values.length; i++) {
            values[i] *= factors[i / (values.length / factors.length)];
        }
        put(name, values, dimensions);
    }

    void set(String key, int value) {
        keys.put(architecture + "." + key, new MetadataValue.UInt32(value));
    }

    TensorSource source() {
        return source(_ -> true);
    }

    /** Lists only some tensors, as a shard does. */
    TensorSource source(Predicate<TensorInfo> listed) {
        Gguf header = GgufWriter.write(
                        keys, tensors.values().stream().filter(listed).toList())
                .gguf();
        return new TensorSource() {
            @Override
            public Gguf header() {
                return header;
            }

            @Override
            public MemorySegment tensor(TensorInfo tensor) {
                return data.get(tensor.name());
            }
        };
    }
}
