package shoal.bridge.convert;

import java.util.SequencedMap;
import shoal.codec.gguf.MetadataValue;

/** Collects the GGUF keys {@code <architecture>.…} in the order in which they are set. */
record ArchitectureKeys(String architecture, SequencedMap<String, MetadataValue> metadata) {
    void putInt(String key, int value) {
        metadata.put(architecture + "." + key, new MetadataValue.UInt32(value));
    }

    void putFloat(String key, double value) {
        metadata.put(architecture + "." + key, new MetadataValue.Float32((float) value));
    }

    void putText(String key, String value) {
        metadata.put(architecture + "." + key, new MetadataValue.Text(value));
    }
}
