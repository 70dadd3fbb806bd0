package shoal.bridge.model.arch;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.SequencedMap;
import java.util.function.Predicate;
import shoal.bridge.model.ModelFile;
import shoal.bridge.model.TensorSource;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;

/** A model in memory, whose keys and tensors a test changes. */
final class EditedModel {
    final SequencedMap<String, MetadataValue> keys = new LinkedHashMap<>();
    final Map<String, TensorInfo> tensors = new LinkedHashMap<>();
    private final Map<String, MemorySegment> data = new HashMap<>();
    private final String architecture;

    EditedModel(Path path) throws IOException {
        try (ModelFile file = ModelFile.open(path)) {
            architecture = file.header().architecture();
            keys.putAll(file.header().metadata());
            file.header().tensors().forEach(tensor -> put(tensor, file.tensor(tensor)));
        }
    }

    /** Adds a draft file, as the machines of a swarm see one. */
    EditedModel withDraftFile(Path path, int layers) throws IOException {
        try (ModelFile file = ModelFile.open(path)) {
            file.header().metadata().forEach((key, value) -> {
                if (key.startsWith(file.header().architecture())) {
                    keys.put(key, value);
                }
            });
            for (TensorInfo tensor : file.header().tensors()) {
                put(
                        new TensorInfo(
                                "blk." + layers + ".draft." + tensor.name(), tensor.dimensions(), tensor.type(), 0),
                        file.tensor(tensor));
            }
        }
        return this;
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
