package shoal.codec.gguf;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * A tensor that two files have with the same name, type and shape. Its bytes may still differ, so code that copies it
 * must check a hash.
 *
 * @param from its offset in the older file
 * @param to its offset in the newer file
 */
public record SharedTensor(long from, long to, long size) {
    /** In the order of the newer file. */
    public static List<SharedTensor> between(Gguf older, Gguf newer) {
        var shared = new ArrayList<SharedTensor>();
        for (TensorInfo tensor : newer.tensors()) {
            TensorInfo before = older.tensor(tensor.name());
            if (before != null
                    && before.type() == tensor.type()
                    && before.dimensions().equals(tensor.dimensions())) {
                shared.add(new SharedTensor(older.fileOffset(before), newer.fileOffset(tensor), tensor.sizeBytes()));
            }
        }
        shared.sort(Comparator.comparingLong(SharedTensor::to));
        return shared;
    }

    /** The offset after it in the newer file. */
    public long end() {
        return to + size;
    }
}
