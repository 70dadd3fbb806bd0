package shoal.verticles.demo;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.ModelFile;

/**
 * Makes a large model of the bundled one, which is too small to be worth sharing. Each feed-forward neuron is repeated, and the copies
 * share its output (Net2WiderNet: Chen, Goodfellow and Shlens, 2016). So the model tells the same kind of stories, and every one of its
 * weights takes part in them.
 */
final class WidenedModel {
    private WidenedModel() {}

    /**
     * @param source a dense Llama in Q8_0
     * @param copies of each neuron
     * @return how many weights the new model has
     */
    static long write(Path source, int copies, Path target) throws IOException {
        try (ModelFile model = ModelFile.open(source);
                OutputStream out = new BufferedOutputStream(Files.newOutputStream(target), 1 << 20)) {
            Gguf narrow = model.header();
            String width = narrow.architecture() + ".feed_forward_length";
            var metadata = new LinkedHashMap<>(narrow.metadata());
            metadata.put(width, new MetadataValue.UInt32(copies * narrow.requiredInt(width)));
            GgufWriter.Written wide = GgufWriter.write(
                    metadata,
                    narrow.tensors().stream()
                            .map(tensor -> widened(tensor, copies))
                            .toList());
            out.write(wide.header());
            long position = wide.header().length;
            for (TensorInfo tensor : wide.gguf().tensors()) {
                out.write(new byte[(int) (wide.gguf().fileOffset(tensor) - position)]);
                TensorInfo original = narrow.requiredTensor(tensor.name());
                repeat(original, model.tensor(original).toArray(ValueLayout.JAVA_BYTE), copies, out);
                position = wide.gguf().fileOffset(tensor) + tensor.sizeBytes();
            }
            out.write(new byte[(int) (wide.fileSize() - position)]);
            return wide.gguf().tensors().stream()
                    .mapToLong(TensorInfo::elementCount)
                    .sum();
        }
    }

    private static TensorInfo widened(TensorInfo tensor, int copies) {
        long columns = tensor.dimension(0);
        long rows = tensor.dimension(1);
        List<Long> dimensions = is(tensor, "down")
                ? List.of(copies * columns, rows)
                : is(tensor, "gate") || is(tensor, "up") ? List.of(columns, copies * rows) : tensor.dimensions();
        return new TensorInfo(tensor.name(), dimensions, tensor.type(), 0);
    }

    private static void repeat(TensorInfo tensor, byte[] values, int copies, OutputStream out) throws IOException {
        if (is(tensor, "up") || is(tensor, "down")) {
            // Two matrices share the division, so that the blocks' scales stay within F16's normal range.
            scale(values, (float) (1 / Math.sqrt(copies)));
        }
        int run = is(tensor, "down") ? (int) tensor.type().sizeBytes(tensor.dimension(0)) : values.length;
        int times = is(tensor, "gate") || is(tensor, "up") || is(tensor, "down") ? copies : 1;
        for (int at = 0; at < values.length; at += run) {
            for (int copy = 0; copy < times; copy++) {
                out.write(values, at, run);
            }
        }
    }

    /** A block of Q8_0 begins with its scale. */
    private static void scale(byte[] blocks, float factor) {
        ByteBuffer bytes = ByteBuffer.wrap(blocks).order(ByteOrder.LITTLE_ENDIAN);
        for (int at = 0; at < blocks.length; at += GgmlType.Q8_0.blockBytes()) {
            bytes.putShort(at, Float.floatToFloat16(factor * Float.float16ToFloat(bytes.getShort(at))));
        }
    }

    private static boolean is(TensorInfo tensor, String matrix) {
        return tensor.name().endsWith(".ffn_" + matrix + ".weight");
    }
}
