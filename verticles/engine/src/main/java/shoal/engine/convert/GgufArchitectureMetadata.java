package shoal.engine.convert;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.engine.arch.Architectures;

/** Collects the GGUF keys {@code <architecture>.…} in the order in which they are set. */
record GgufArchitectureMetadata(String architecture, SequencedMap<String, MetadataValue> metadata) {
    static GgufArchitectureMetadata ofModel(String architecture) {
        var metadata = new LinkedHashMap<String, MetadataValue>();
        metadata.put("general.architecture", new MetadataValue.Text(architecture));
        metadata.put("general.type", new MetadataValue.Text("model"));
        return new GgufArchitectureMetadata(architecture, metadata);
    }

    void putInts(String key, int count, IntUnaryOperator entry) {
        metadata.put(
                architecture + "." + key,
                MetadataValue.Array.ofInts(IntStream.range(0, count).map(entry).toArray()));
    }

    /** Refuses keys with which the converted file would not run. */
    void check() {
        Architectures.layout(GgufWriter.write(metadata, List.of()).gguf());
    }

    void putInt(String key, int value) {
        metadata.put(architecture + "." + key, new MetadataValue.UInt32(value));
    }

    void putFloat(String key, double value) {
        metadata.put(architecture + "." + key, new MetadataValue.Float32((float) value));
    }

    boolean has(String key) {
        return metadata.containsKey(architecture + "." + key);
    }

    void putFlag(String key, boolean value) {
        metadata.put(architecture + "." + key, new MetadataValue.Bool(value));
    }

    void putText(String key, String value) {
        metadata.put(architecture + "." + key, new MetadataValue.Text(value));
    }
}
