package shoal.engine.model;

import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.scalar.Dequantizer;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.gguf.TensorPlaces;

/** Looks for weights that are no numbers. Slow: asked only once results are no numbers either. */
final class NanWeightCheck {
    private static final int PART = 1 << 16;

    private NanWeightCheck() {}

    /** One line that says which tensor of a range's is damaged and where, or null if none is. */
    static @Nullable String findDamage(TensorSource source, LayerRange range) {
        var places = new TensorPlaces(source.header());
        for (TensorInfo tensor : source.header().tensors()) {
            if (places.isNeeded(tensor.name(), range)
                    && new ScalarOperations().types().contains(tensor.type())) {
                String found = firstBad(tensor, source.tensor(tensor));
                if (found != null) {
                    return found;
                }
            }
        }
        return null;
    }

    private static @Nullable String firstBad(TensorInfo tensor, MemorySegment bytes) {
        Dequantizer dequantizer = ScalarOperations.dequantizer(tensor.type());
        long count = tensor.elementCount();
        float[] values = new float[(int) Math.min(PART, count)];
        for (long from = 0; from < count; from += PART) {
            int size = (int) Math.min(PART, count - from);
            dequantizer.dequantise(bytes, tensor.type().sizeBytes(from), size, values, 0);
            for (int i = 0; i < size; i++) {
                if (!Float.isFinite(values[i])) {
                    return "tensor " + tensor.name() + " has the value " + values[i] + " at " + (from + i)
                            + "; the file is damaged" + GgufReader.DAMAGED;
                }
            }
        }
        return null;
    }
}
